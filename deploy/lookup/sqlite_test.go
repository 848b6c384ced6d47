//go:build databases

package lookup_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

const token = "0123456789abcdef"

// A sampleApp is a running app.py. Its database is a file for SQLite, and a connection string for PostgreSQL.
type sampleApp struct {
	t                        *testing.T
	database, tokenFile, url string
}

type sqliteApp struct{ *sampleApp }

func startSQLite(t *testing.T, schema string) *sqliteApp {
	app := &sqliteApp{startApp(t, "python3", "app.py", filepath.Join(t.TempDir(), "customers.db"))}
	app.exec(schema)
	return app
}

func startApp(t *testing.T, python, program, database string) *sampleApp {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	listener.Close()
	app := &sampleApp{t, database, filepath.Join(t.TempDir(), "token"), "http://" + address}
	if err := os.WriteFile(app.tokenFile, []byte(token), 0o600); err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(address)
	server := exec.CommandContext(t.Context(), python, program, app.database, app.tokenFile, port)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	testwait.NoError(t, "app.py listens", func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return app
}

func (a *sqliteApp) exec(sql string) {
	a.t.Helper()
	if err := a.try(sql); err != nil {
		a.t.Fatal(err)
	}
}

func (a *sqliteApp) try(sql string) error {
	const program = "import sqlite3, sys; db = sqlite3.connect(sys.argv[1]); db.executescript(sys.stdin.read()); db.close()"
	cmd := exec.CommandContext(a.t.Context(), "python3", "-c", program, a.database)
	cmd.Stdin = strings.NewReader(sql)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%.200s: %w: %s", sql, err, out)
	}
	return nil
}

func (a *sampleApp) post(path, bearer string, request map[string]any) (int, string) {
	a.t.Helper()
	encoded, _ := json.Marshal(request)
	req, _ := http.NewRequestWithContext(a.t.Context(), http.MethodPost, a.url+path, strings.NewReader(string(encoded)))
	req.Header.Set("Authorization", "Bearer "+bearer)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		a.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body)
}

func (a *sampleApp) lookUp(hashes ...string) string {
	_, body := a.post("/sluice/keys", token, map[string]any{"sha256": hashes})
	return body
}

func (a *sampleApp) poll(since string) (int, string) {
	return a.post("/sluice/changes", token, map[string]any{"since": since})
}

func (a *sampleApp) keyLookup() string {
	return fmt.Sprintf("url: '%s/sluice/keys', changes_url: '%[1]s/sluice/changes?v=1', token_file: %q", a.url, a.tokenFile)
}

func (*sqliteApp) quotaTable() string { return "organization_quotas" }

func TestSQLite(t *testing.T) {
	testExample(t, func(t *testing.T) example { return startSQLite(t, read(t, "schema.sql")) })
}

func TestSQLiteFeedNeedsTheToken(t *testing.T) {
	app := startSQLite(t, read(t, "schema.sql"))
	if status, _ := app.post("/sluice/changes", "wrong", map[string]any{"since": ""}); status != http.StatusUnauthorized {
		t.Errorf("status %d", status)
	}
}

func TestSQLiteFeedCanBeAddedLater(t *testing.T) {
	schema := read(t, "schema.sql")
	tables, _, _ := strings.Cut(schema, "-- The rest is for the feed")
	app := startSQLite(t, tables+addOrganizations+";"+addKeys("acme", 1, 1))
	if status, _ := app.poll(""); status != http.StatusInternalServerError || len(decode(t, app.lookUp(hash(1))).Keys) != 1 {
		t.Fatalf("without its tables, the feed has the status %d and the lookup returns %s", status, app.lookUp(hash(1)))
	}
	app.exec(schema)
	feed := newReader(t, app)
	app.exec(schema + upgradeAcme)
	feed.expect("1 active acme/pro")
}

// The server keeps running, and keeps its connection, while the schema is upgraded.
func TestSQLiteUpgrade(t *testing.T) {
	schema := read(t, "schema.sql")
	app := startSQLite(t, firstTables(schema)+addOrganizations+";"+addKeys("acme", 1, 1))
	expectQuota(t, app, "map[]")
	app.exec("DELETE FROM api_keys; DELETE FROM organizations")
	testUpgrade(t, app, schema)
}

func TestSQLiteMigration(t *testing.T) {
	testMigration(t, startSQLite(t, releasedSchema(t, "schema.sql")), read(t, "schema.sql"))
}

func TestSQLiteReplacesAnOrganization(t *testing.T) {
	const into = " INTO organizations (id, tier) VALUES "
	expectAfter(t, startSQLite(t, read(t, "schema.sql")), map[string]string{
		"REPLACE" + into + "('other', 'pro'), ('acme', 'pro')":   noQuota,
		"REPLACE" + into + "('other', 'pro'), ('acme', 'basic')": withExtra,
		"INSERT OR IGNORE" + into + "('acme', 'pro')":            withExtra,
	})
}

func TestSQLiteRejectsInvalidQuotas(t *testing.T) {
	app := startSQLite(t, read(t, "schema.sql")+addOrganizations)
	for _, assignment := range invalidQuotas {
		if app.try(setQuota(app, assignment)) == nil {
			t.Errorf("%s is accepted", assignment)
		}
	}
}

func TestSQLiteCursorExpiresAfterARestore(t *testing.T) {
	app := startSQLite(t, read(t, "schema.sql")+addOrganizations)
	backup := app.database + ".backup"
	app.exec("VACUUM INTO '" + backup + "';" + addKeys("acme", 1, 1))
	feed := newReader(t, app)
	const restore = "import sqlite3, sys; sqlite3.connect(sys.argv[1]).backup(sqlite3.connect(sys.argv[2]))"
	if out, err := exec.CommandContext(t.Context(), "python3", "-c", restore, backup, app.database).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	feed.expectExpired()
	app.exec(addKeys("acme", 2, 3)) // the cursor's id exists again
	feed.expectExpired()
}

// Closing the last connection deletes the write-ahead log under an exclusive lock. The sqlite3
// command doesn't wait for locks, so polls would make some of its statements fail.
func TestSQLitePollsDoNotLockTheDatabase(t *testing.T) {
	app := startSQLite(t, read(t, "schema.sql"))
	newReader(t, app).expect()
	if _, err := os.Stat(app.database + "-wal"); err != nil {
		t.Error(err)
	}
}
