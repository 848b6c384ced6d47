//go:build databases && unix

package lookup_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// A cluster is a PostgreSQL server that listens only on a Unix socket in its temporary directory.
type cluster struct {
	bin, dir  string
	owner     *syscall.Credential // nil: the current user
	stop      func()
	databases int
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	return startCluster(t, "initdb", "--pgdata=data", "--username=postgres", "--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync")
}

// newStandby returns a read replica of c.
func (c *cluster) newStandby(t *testing.T) *cluster {
	t.Helper()
	return startCluster(t, "pg_basebackup", "--host="+c.dir, "--pgdata=data", "--write-recovery-conf", "--checkpoint=fast", "--no-sync")
}

// startCluster starts a server after program has created its data directory.
func startCluster(t *testing.T, program string, args ...string) *cluster {
	t.Helper()
	c := &cluster{bin: findPostgreSQL(t)}
	var err error
	// The path of t.TempDir can be too long for a socket, and other users can't enter it.
	if c.dir, err = os.MkdirTemp("/tmp", "sluice-postgresql"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(c.dir) })
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root
		nobody, err := user.Lookup("nobody")
		if err != nil {
			t.Fatal(err)
		}
		uid, _ := strconv.Atoi(nobody.Uid)
		gid, _ := strconv.Atoi(nobody.Gid)
		c.owner = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		if err := os.Chown(c.dir, uid, gid); err != nil {
			t.Fatal(err)
		}
	}
	c.run(t, program, args...)
	c.start(t)
	t.Cleanup(func() { c.stop() })
	return c
}

func findPostgreSQL(t *testing.T) string {
	t.Helper()
	if debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(debian) > 0 {
		return filepath.Dir(debian[len(debian)-1])
	}
	initdb, err := exec.LookPath("initdb")
	if err != nil {
		t.Fatal("PostgreSQL is not installed: run make install-postgresql, or add the directory of initdb to PATH")
	}
	return filepath.Dir(initdb)
}

// command ignores the caller's environment, whose PG variables might name another server.
func (c *cluster) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(c.bin, program), args...)
	cmd.Dir, cmd.SysProcAttr = c.dir, &syscall.SysProcAttr{Credential: c.owner}
	cmd.Env = []string{"PGHOST=" + c.dir, "PGUSER=postgres", "LC_ALL=C"}
	return cmd
}

func (c *cluster) run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := c.command(t.Context(), program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", program, err, out)
	}
	return string(out)
}

func (c *cluster) start(t *testing.T) {
	t.Helper()
	server := c.command(context.Background(), "postgres", "-D", "data", "-k", c.dir, "-c", "listen_addresses=", "-c", "fsync=off",
		"-c", "max_prepared_transactions=500", "-c", "statement_timeout=10min", "-c", "autovacuum=off", "-c", "log_min_messages=panic",
		"-c", "wal_level=logical", "-c", "wal_retrieve_retry_interval=100ms")
	server.Stderr = os.Stderr
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	c.stop = func() {
		_ = server.Process.Signal(os.Interrupt)
		_ = server.Wait()
	}
	if err := testwait.Poll(func() error { return c.command(t.Context(), "pg_isready").Run() }); err != nil {
		c.stop()
		t.Fatalf("PostgreSQL has not started: %v", err)
	}
}

// replaceData replaces the data directory of a stopped server with a backup.
func (c *cluster) replaceData(t *testing.T, backup string) {
	t.Helper()
	data := filepath.Join(c.dir, "data")
	if err := errors.Join(os.RemoveAll(data), os.Rename(filepath.Join(c.dir, backup), data)); err != nil {
		t.Fatal(err)
	}
}

// create returns a session with a new database.
func (c *cluster) create(t *testing.T, schema string) *session {
	t.Helper()
	c.databases++
	name := fmt.Sprint("customers", c.databases)
	c.run(t, "createdb", name)
	s := c.connect(t, name)
	s.exec(schema)
	return s
}

// A session is one connection, through psql. It implements example.
type session struct {
	t        *testing.T
	cluster  *cluster
	database string
	in       io.Writer
	out      *bufio.Reader
}

func (c *cluster) connect(t *testing.T, database string) *session {
	t.Helper()
	psql := c.command(t.Context(), "psql", "--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--set=ON_ERROR_STOP=1", database)
	in, _ := psql.StdinPipe()
	out, _ := psql.StdoutPipe()
	psql.Stderr = psql.Stdout
	if err := psql.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = psql.Wait() })
	s := &session{t, c, database, in, bufio.NewReader(out)}
	s.exec("SET client_min_messages = warning")
	return s
}

// begin returns another session, which has run sql in a transaction that is still open.
func (s *session) begin(sql string) *session {
	s.t.Helper()
	other := s.cluster.connect(s.t, s.database)
	other.exec("BEGIN; " + sql)
	return other
}

// try returns the output of sql. After an error, the session is closed.
func (s *session) try(sql string) (string, error) {
	const end = "end of output\n"
	fmt.Fprintf(s.in, "%s\n;\n\\echo %s", sql, end)
	var out strings.Builder
	for {
		line, err := s.out.ReadString('\n')
		switch {
		case err != nil:
			return "", fmt.Errorf("%.200s: %s", sql, out.String()+line)
		case line == end:
			return strings.TrimSpace(out.String()), nil
		}
		out.WriteString(line)
	}
}

func (s *session) query(sql string) string {
	s.t.Helper()
	out, err := s.try(sql)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

func (s *session) exec(sql string) {
	s.t.Helper()
	s.query(sql)
}

// waitFor waits until a query has the wanted output.
func (s *session) waitFor(query, want string) {
	s.t.Helper()
	testwait.Until(s.t, query+" returns "+want, func() bool { return s.query(query) == want })
}

// prepared returns statements that run a query file unchanged, with its parameter.
func prepared(query, parameter string) string {
	return fmt.Sprintf("PREPARE query AS %s; EXECUTE query ('%s'); DEALLOCATE query", query, strings.ReplaceAll(parameter, "'", "''"))
}

func arrayOf(hashes []string) string { return "{" + strings.Join(hashes, ",") + "}" }

// splitRow splits the result of changes.sql.
func splitRow(row string) (status int, body string) {
	code, body, _ := strings.Cut(row, "|")
	status, _ = strconv.Atoi(code)
	return status, body
}

func (s *session) lookUp(hashes ...string) string {
	return s.query(prepared(read(s.t, "postgresql/lookup.sql"), arrayOf(hashes)))
}

func (s *session) poll(since string) (int, string) {
	return splitRow(s.query(prepared(read(s.t, "postgresql/changes.sql"), since)))
}

func (*session) quotaTable() string { return "organizations" }

// keyLookup starts the smallest application that the two queries need.
func (s *session) keyLookup() string {
	lookupQuery, changesQuery := read(s.t, "postgresql/lookup.sql"), read(s.t, "postgresql/changes.sql")
	pool := make(chan *session, 1)
	pool <- s.begin("SET default_transaction_read_only = on; COMMIT")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct {
			SHA256 []string
			Since  string
		}
		json.NewDecoder(r.Body).Decode(&request)
		db := <-pool
		defer func() { pool <- db }()
		sql := `\echo -n 200|` + "\n" + prepared(lookupQuery, arrayOf(request.SHA256))
		if r.URL.Path == "/changes" {
			sql = prepared(changesQuery, request.Since)
		}
		row, err := db.try(sql)
		if err != nil {
			row = "500|" + err.Error()
		}
		status, body := splitRow(row)
		w.WriteHeader(status)
		io.WriteString(w, body)
	}))
	s.t.Cleanup(server.Close)
	return fmt.Sprintf("url: '%s/keys', changes_url: '%[1]s/changes'", server.URL)
}
