// Package application runs the example of deploy/lookup on a large database, behind a
// proxy that delays, counts and breaks its requests. It listens on fixed ports, so it needs a
// network namespace.
package application

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/process"
)

// The usual contents of the database. Every key has the tier basic, and every organization the tier company.
const (
	Keys                = 1_000_000
	KeysPerOrganization = 10
)

const (
	// URL is the url of a policy's key_lookup.
	URL = "http://" + proxyAddress + "/sluice/keys"
	// ChangesURL is its changes_url.
	ChangesURL = "http://" + proxyAddress + changesPath

	changesPath  = "/sluice/changes"
	proxyAddress = "127.0.0.1:8000"
	appPort      = "8001"
	appAddress   = "127.0.0.1:" + appPort
)

//go:embed fill.py
var fillScript string

// Key returns the nth key of the database.
func Key(n int) string { return fmt.Sprintf("sk_live_%016x", n) }

// UpdateKey returns a statement that changes the nth key by an assignment such as "tier = 'pro'".
func UpdateKey(n int, assignment string) string {
	return fmt.Sprintf("UPDATE api_keys SET %s WHERE sha256 = '%x';", assignment, sha256.Sum256([]byte(Key(n))))
}

// UpdateOrganization is UpdateKey for the organization of the nth key.
func UpdateOrganization(n int, assignment string) string {
	return fmt.Sprintf("UPDATE organizations SET %s WHERE id = 'org_%d';", assignment, n/KeysPerOrganization)
}

// InsertCustomer returns statements that add the nth key and its organization, which must both be new.
func InsertCustomer(n int) string {
	return fmt.Sprintf("INSERT INTO organizations (id, tier) VALUES ('org_%d', 'company');"+
		"INSERT INTO api_keys (sha256, tier, organization_id) VALUES ('%x', 'basic', 'org_%[1]d');",
		n/KeysPerOrganization, sha256.Sum256([]byte(Key(n))))
}

// DeleteKeys returns a statement that deletes all keys of the nth key's organization.
func DeleteKeys(n int) string {
	return fmt.Sprintf("DELETE FROM api_keys WHERE organization_id = 'org_%d';", n/KeysPerOrganization)
}

// An Application is the running example with its Proxy.
type Application struct {
	*Proxy
	database string
	program  *process.Program
}

// Start creates a database with this many keys in dir, and starts the example of the checkout root.
// It accepts the [fleet.Token] of each caller.
func Start(ctx context.Context, root, dir string, keys int, callers []string) (*Application, error) {
	example, tokenFile := filepath.Join(root, "deploy", "lookup"), filepath.Join(dir, "application.tokens")
	a := &Application{Proxy: new(Proxy), database: filepath.Join(dir, "customers.db")}
	var tokens strings.Builder
	for _, caller := range callers {
		fmt.Fprintln(&tokens, fleet.Token(caller))
	}
	err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(tokenFile, []byte(tokens.String()), 0o600))
	if err != nil {
		return nil, err
	}
	if _, err := a.python(ctx, fillScript, filepath.Join(example, "schema.sql"), strconv.Itoa(keys), strconv.Itoa(KeysPerOrganization)); err != nil {
		return nil, err
	}
	line := []string{"python3", filepath.Join(example, "app.py"), a.database, tokenFile, appPort}
	if a.program, err = process.Launch(line, os.Environ(), filepath.Join(dir, "application.log")); err != nil {
		return nil, err
	}
	if err := errors.Join(a.awaitListener(ctx), a.Serve()); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

func (a *Application) awaitListener(ctx context.Context) error {
	for ctx.Err() == nil && !a.program.Ended() {
		if conn, err := net.Dial("tcp", appAddress); err == nil {
			return conn.Close()
		}
		time.Sleep(20 * time.Millisecond)
	}
	return errors.New("app.py has not started: see application.log")
}

// Execute runs SQL statements in one transaction.
func (a *Application) Execute(ctx context.Context, statements ...string) error {
	_, err := a.Commit(ctx, statements...)
	return err
}

// Commit is Execute, and returns the time just before the transaction was committed.
func (a *Application) Commit(ctx context.Context, statements ...string) (time.Time, error) {
	const script = "import sqlite3, sys, time; db = sqlite3.connect(sys.argv[1]); db.executescript(sys.argv[2]); " +
		"print(time.time_ns()); db.commit()"
	output, err := a.python(ctx, script, "BEGIN;"+strings.Join(statements, ""))
	if err != nil {
		return time.Time{}, err
	}
	nanoseconds, err := strconv.ParseInt(output, 10, 64)
	return time.Unix(0, nanoseconds), err
}

func (a *Application) python(ctx context.Context, script string, args ...string) (output string, err error) {
	return process.Output(exec.CommandContext(ctx, "python3", append([]string{"-c", script, a.database}, args...)...))
}

// Close stops the application, and deletes the database, which is too large to keep with the logs.
func (a *Application) Close() error {
	return errors.Join(a.Refuse(), a.program.KillGroup(), os.Remove(a.database))
}
