//go:build databases && unix

package lookup_test

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// This file tests the sample with replicas, moves to another server and a connection pooler.

const pruneAll = "DELETE FROM key_changes"

// skipTransactions makes the server's transaction IDs higher than those of another server.
func (s *session) skipTransactions(other *session) {
	s.t.Helper()
	s.exec("DO $$ BEGIN WHILE pg_current_xact_id()::text::bigint < 1000 + " + other.query("SELECT pg_current_xact_id()") +
		" LOOP COMMIT; END LOOP; END $$")
}

// dump returns the SQL that pg_dump writes for the session's database.
func (s *session) dump(args ...string) string {
	s.t.Helper()
	return s.cluster.run(s.t, "pg_dump", append(args, "--no-publications", s.database)...) + "RESET search_path;"
}

// expectWorkingFeed takes a database in which acme has the tier free and the active keys 1 and 2.
func expectWorkingFeed(t *testing.T, db *session) {
	t.Helper()
	slow := db.begin(updateKey(1, revoked))
	db.exec(addKeys("other", 9, 9))
	feed := newReader(t, db)
	slow.exec("COMMIT")
	feed.expect("1 revoked acme/free")

	behind := *feed
	db.exec(updateKey(2, revoked))
	feed.expect("2 revoked acme/free")
	db.exec(pruneAll)
	behind.expectExpired()
	db.exec(upgradeAcme)
	feed.expect("1 revoked acme/pro", "2 revoked acme/pro")
}

func TestPostgreSQLStandby(t *testing.T) {
	primary := newCluster(t)
	db := primary.create(t, read(t, postgreSQLSchema)+addOrganizations+";"+addKeys("acme", 1, 2))
	feed, standby := newReader(t, db), primary.newStandby(t)
	app := startPostgreSQLApp(t, standby.dir, db.database)
	for _, cursor := range []string{"", feed.cursor} {
		if status, _ := app.poll(cursor); status != http.StatusInternalServerError {
			t.Errorf("status %d for the cursor %q, want 500", status, cursor)
		}
	}
	if body := app.lookUp(hash(1)); len(decode(t, body).Keys) != 1 {
		t.Errorf("a lookup returns %s", body)
	}

	promoted := standby.connect(t, db.database)
	promoted.exec("SELECT pg_promote()")
	promoted.waitFor("SELECT pg_is_in_recovery()", "f")
	feed.app = promoted
	feed.expectExpired()
	expectWorkingFeed(t, promoted)
}

func TestPostgreSQLMoves(t *testing.T) {
	from, to := newCluster(t), newCluster(t)
	schema, released := read(t, postgreSQLSchema), releasedSchema(t, postgreSQLSchema)

	// The source has both deleted and remaining changes.
	newSource := func(t *testing.T, schema string, idsAreHigher bool) *session {
		source, other := from.create(t, schema), to.connect(t, "postgres")
		if idsAreHigher {
			source.skipTransactions(other)
		} else {
			other.skipTransactions(source)
		}
		source.exec(addOrganizations + ";" + pruneAll + ";" + addKeys("acme", 1, 2))
		return source
	}
	for name, higher := range map[string]bool{"to lower IDs": true, "to higher IDs": false} {
		t.Run("dump "+name, func(t *testing.T) {
			source := newSource(t, schema, higher)
			feed, target := newReader(t, source), to.create(t, source.dump())
			feed.app = target
			feed.expectExpired()
			expectWorkingFeed(t, target)
		})
		t.Run("subscriber from a dump "+name, func(t *testing.T) {
			source := newSource(t, schema, higher)
			testSubscriber(t, source, to.create(t, source.dump("--schema-only")), "ALL TABLES")
		})
	}
	t.Run("subscriber from schema.sql", func(t *testing.T) {
		testSubscriber(t, newSource(t, schema, true), to.create(t, schema), "ALL TABLES")
	})
	t.Run("subscriber of two tables", func(t *testing.T) {
		testSubscriber(t, newSource(t, schema, true), to.create(t, schema), "TABLE api_keys, organizations")
	})
	t.Run("migration after a dump", func(t *testing.T) {
		expectWorkingFeed(t, to.create(t, newSource(t, released, true).dump()+schema))
	})
	t.Run("migration during replication", func(t *testing.T) {
		source, target := newSource(t, released, true), to.create(t, released)
		subscribe(source, target, "ALL TABLES")
		source.exec(schema + pruneAll + ";" + addKeys("other", 3, 3))
		target.waitFor("SELECT count(*) FROM api_keys", "3")
		target.exec(schema)
		testFeedOfSubscriber(t, source, target)
	})
}

func testSubscriber(t *testing.T, source, target *session, tables string) {
	subscribe(source, target, tables)
	source.exec(addKeys("other", 3, 3))
	target.waitFor("SELECT count(*) FROM api_keys", "3")
	testFeedOfSubscriber(t, source, target)
}

// subscribe starts logical replication, and waits until the tables have been copied.
func subscribe(source, target *session, tables string) {
	source.exec("CREATE PUBLICATION customers FOR " + tables)
	target.exec(fmt.Sprintf("CREATE SUBSCRIPTION %s CONNECTION 'host=%s user=postgres dbname=%s' PUBLICATION customers",
		target.database, source.cluster.dir, source.database))
	target.waitFor("SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel", "t")
}

// testFeedOfSubscriber reads the subscriber's feed during replication, and after the application has
// switched to the subscriber. Key 3 must have been replicated.
func testFeedOfSubscriber(t *testing.T, source, target *session) {
	const countForeign = "SELECT count(*) FROM key_changes WHERE NOT xid::xid = xmin"
	feed, before := newReader(t, target), target.query(countForeign)
	source.exec(updateKey(3, revoked) + ";" + pruneAll + "; INSERT INTO organizations (id, tier) VALUES ('last', 'free')")
	target.waitFor("SELECT count(*) FROM organizations WHERE id = 'last'", "1")
	feed.expect("3 revoked other/free")
	source.exec("UPDATE organizations SET tier = 'pro' WHERE id = 'other'")
	target.waitFor("SELECT tier FROM organizations WHERE id = 'other'", "pro")
	feed.expect("3 revoked other/pro")
	if after := target.query(countForeign); after != before {
		t.Errorf("the subscriber had %s of the publisher's changes, and now has %s", before, after)
	}

	target.exec("DROP SUBSCRIPTION " + target.database)
	expectWorkingFeed(t, target)
}

// Bulk loaders and replication tools turn ordinary triggers off in this way.
func testReplicationRole(t *testing.T, db *session) {
	feed := newReader(t, db)
	db.exec("SET session_replication_role = replica;" + updateKey(1, revoked))
	feed.expect("1 revoked acme/free")
}

// The pool has one connection, which the application's connections take turns to use.
func TestPostgreSQLThroughPgBouncer(t *testing.T) {
	c := newCluster(t)
	db := c.create(t, read(t, postgreSQLSchema)+addOrganizations+";"+addKeys("acme", 1, 2))
	pooler := c.startPgBouncer(t)
	for range 2 {
		app := startPostgreSQLApp(t, pooler, db.database)
		feed := newReader(t, throughApp{db, app})
		for range 10 { // by default, psycopg prepares a query once it has run five times
			db.exec(updateKey(1, revoked))
			feed.expect("1 revoked acme/free")
			if body := app.lookUp(hash(2)); len(decode(t, body).Keys) != 1 {
				t.Fatalf("a lookup returns %s", body)
			}
		}
	}
}

// throughApp is a database whose feed is read through app.py.
type throughApp struct {
	*session
	app *sampleApp
}

func (a throughApp) poll(since string) (int, string) { return a.app.poll(since) }

func startPostgreSQLApp(t *testing.T, socketDir, database string) *sampleApp {
	t.Helper()
	const python = "../../bin/lookup/bin/python"
	if _, err := os.Stat(python); err != nil {
		t.Fatalf("run make test-databases: %v", err)
	}
	return startApp(t, python, "postgresql/app.py", fmt.Sprintf("host=%s port=5432 user=postgres dbname=%s", socketDir, database))
}

// startPgBouncer starts a pooler in transaction mode, and returns the directory of its socket.
func (c *cluster) startPgBouncer(t *testing.T) string {
	t.Helper()
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		program = "/usr/sbin/pgbouncer"
	}
	dir := filepath.Join(c.dir, "pooler")
	config := strings.Join([]string{
		"[databases]", "* = host=" + c.dir + " user=postgres",
		"[pgbouncer]", "unix_socket_dir = " + dir, "listen_port = 5432", "auth_type = any",
		"pool_mode = transaction", "default_pool_size = 1",
	}, "\n")
	pooler := c.command(t.Context(), "")
	pooler.Path = "/bin/sh" // so that the files belong to the server's user
	pooler.Args = []string{"sh", "-c", `mkdir pooler && echo "$1" >pooler/ini && exec "$0" --quiet pooler/ini`, program, config}
	pooler.Stderr = os.Stderr
	if err := pooler.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pooler.Wait() })
	testwait.NoError(t, "PgBouncer listens", func() error {
		conn, err := net.Dial("unix", filepath.Join(dir, ".s.PGSQL.5432"))
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return dir
}
