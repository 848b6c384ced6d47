//go:build databases && unix

package lookup_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"testing"
)

var manyKeys = flag.Int("keys", 100_000, "how many keys the test of PostgreSQL's index use creates")

const postgreSQLSchema = "postgresql/schema.sql"

func TestPostgreSQL(t *testing.T) {
	c, schema := newCluster(t), read(t, postgreSQLSchema)
	testExample(t, func(t *testing.T) example { return c.create(t, schema) })
	for name, test := range map[string]func(*testing.T, *session){
		"commits out of order":              testCommitsOutOfOrder,
		"open during the first poll":        testOpenDuringFirstPoll,
		"key joins a changing organization": testKeyJoinsChangingOrganization,
		"commit between pages":              testCommitBetweenPages,
		"many open transactions":            testManyOpenTransactions,
		"pruning with an open transaction":  testPruningWithOpenTransaction,
		"concurrent pruning":                testConcurrentPruning,
		"session_replication_role":          testReplicationRole,
		"truncate":                          testTruncate,
		"dump from another server":          testDumpFromAnotherServer,
		"schema runs again":                 testSchemaRunsAgain,
		"batches for /v1/usage":             testUsageLines,
	} {
		t.Run(name, func(t *testing.T) {
			db := c.create(t, schema)
			db.exec(addOrganizations + ";" + addKeys("acme", 1, 2))
			test(t, db)
		})
	}
	t.Run("random transactions", func(t *testing.T) { testRandomTransactions(t, c) })
	t.Run("upgrade", func(t *testing.T) { testUpgrade(t, c.create(t, firstTables(schema)), schema) })
	t.Run("migration", func(t *testing.T) { testMigration(t, c.create(t, releasedSchema(t, postgreSQLSchema)), schema) })
	t.Run("tier and quota in one statement", func(t *testing.T) {
		db := c.create(t, schema)
		expectAfter(t, db, map[string]string{
			setQuota(db, "tier = 'pro', "+extraQuota):                            noQuota,
			setQuota(db, "tier = 'pro', temporary_quota_ends_at = '2999-02-17'"): withExtra,
			setQuota(db, `tier = 'pro', temporary_quota = '{"requests": 7}'`):    "map[requests:7]",
			setQuota(db, `tier = 'pro', quota = '{"requests": 1}'`):              "map[requests:1]",
			upgradeAcme + ";" + setQuota(db, "quota = ended_quota"):              "map[tokens:6]",
		})
	})
	t.Run("invalid quotas", func(t *testing.T) {
		db := c.create(t, schema+addOrganizations)
		for _, assignment := range invalidQuotas {
			if _, err := c.connect(t, db.database).try(setQuota(db, assignment)); err == nil {
				t.Errorf("%s is accepted", assignment)
			}
		}
	})
	t.Run("index use", func(t *testing.T) { testIndexUse(t, c.create(t, schema)) })
}

// The support guide has a query that returns one organization on each line, for sluice usage get.
func testUsageLines(t *testing.T, db *session) {
	db.exec("INSERT INTO organizations (id, name, tier) SELECT n, E'two\\nlines', 'pro' FROM generate_series(1, 2500) AS n")
	_, query, _ := strings.Cut(read(t, "../../docs/support.md"), `psql -At -c '`)
	query, _, _ = strings.Cut(query, `'`)
	seen := map[string]bool{}
	for line := range strings.Lines(db.query(query)) {
		var o struct{ ID, Tier string }
		if err := json.Unmarshal([]byte(line), &o); err != nil || o.Tier == "" {
			t.Fatalf("a line is %s: %v", line, err)
		}
		seen[o.ID] = true
	}
	if want := db.query("SELECT count(*) FROM organizations"); strconv.Itoa(len(seen)) != want {
		t.Errorf("the lines have %d of %s organizations", len(seen), want)
	}
}

// Neither a slow writer nor an unrelated transaction delays the others.
func testCommitsOutOfOrder(t *testing.T, db *session) {
	feed := newReader(t, db)
	db.begin("SELECT pg_current_xact_id()")
	slow, canceled := db.begin(deleteKey(1)), db.begin(addKeys("acme", 3, 3))
	db.exec(updateKey(2, revoked))
	feed.expect("2 revoked acme/free")
	canceled.exec("ROLLBACK")
	feed.expect()
	slow.exec("COMMIT")
	feed.expect("1 deleted")
	feed.expect()
}

// A snapshot lists the older of these transactions as open, and ends before the newer one.
func testOpenDuringFirstPoll(t *testing.T, db *session) {
	older := db.begin(deleteKey(1))
	db.exec(addKeys("acme", 3, 3))
	newer := db.begin("SAVEPOINT nested;" + updateKey(2, revoked))
	feed := newReader(t, db)
	newer.exec("COMMIT")
	feed.expect("2 revoked acme/free")
	older.exec("COMMIT")
	feed.expect("1 deleted")
}

func testKeyJoinsChangingOrganization(t *testing.T, db *session) {
	feed := newReader(t, db)
	change, join := db.begin("UPDATE organizations SET tier = 'pro' WHERE id = 'other'"), db.begin(addKeys("other", 3, 3))
	join.exec("COMMIT")
	feed.expect("3 active other/free")
	change.exec("COMMIT")
	feed.expect("3 active other/pro")

	join.exec("BEGIN;" + updateKey(1, "organization_id = 'other'"))
	db.exec("UPDATE organizations SET tier = 'gold' WHERE id = 'other'")
	feed.expect("3 active other/gold")
	join.exec("COMMIT")
	feed.expect("1 active other/gold")
}

func testCommitBetweenPages(t *testing.T, db *session) {
	db.exec(addKeys("acme", 3, 1500))
	feed := newReader(t, db)
	slow := db.begin(updateKey(1, revoked))
	db.exec(upgradeAcme)
	feed.next()
	slow.exec("COMMIT")
	if rest := feed.drain(); len(rest) != 501 || rest[hash(1)] == nil || rest[hash(1)].Status != "revoked" {
		t.Errorf("the other pages have %d keys, and %v for the revoked one", len(rest), rest[hash(1)])
	}
}

// The reader checks the length of each cursor. Two whole snapshots would be too long.
func testManyOpenTransactions(t *testing.T, db *session) {
	const open = 500
	db.exec(addKeys("acme", 3, 1500))
	early := newReader(t, db)
	db.exec(upgradeAcme)
	for i := range open {
		db.exec(fmt.Sprintf("BEGIN; %s; PREPARE TRANSACTION '%d'", addKeys("other", 2000+i, 2000+i), i))
	}
	db.exec(addKeys("other", 3000, 3000))
	late := newReader(t, db)
	early.next()
	if xids := strings.Count(late.cursor, ",") + 1; 2*xids*len("18446744073709551615,") > 3500 {
		t.Errorf("a snapshot has %d transactions, which is too many once their IDs are long", xids)
	}
	for i := range open {
		db.exec(fmt.Sprintf("COMMIT PREPARED '%d'", open-1-i))
	}
	if first, second := len(early.drain()), len(late.drain()); first != 500+open+1 || second != open+1 {
		t.Errorf("the readers got %d and %d keys", first, second)
	}
}

func testPruningWithOpenTransaction(t *testing.T, db *session) {
	slow := db.begin(deleteKey(1))
	db.exec(deleteKey(2))
	feed, behind := newReader(t, db), newReader(t, db)
	db.exec("DELETE FROM key_changes")
	feed.expect()
	slow.exec("COMMIT")
	db.exec("DELETE FROM key_changes")
	behind.expectExpired()
	newReader(t, db).expect()
}

// The deletion that commits last must not forget the newer change that the other one has deleted.
func testConcurrentPruning(t *testing.T, db *session) {
	db.exec("UPDATE key_changes SET changed_at = '2001-01-01'")
	first := db.begin("SELECT FROM key_changes_pruned FOR UPDATE")
	second, done := db.begin("SET application_name = second"), make(chan error)
	go func() {
		_, err := second.try("DELETE FROM key_changes WHERE changed_at = '2001-01-01'; COMMIT")
		done <- err
	}()
	db.waitFor("SELECT wait_event_type FROM pg_stat_activity WHERE application_name = 'second'", "Lock")
	feed := newReader(t, db)
	db.exec(deleteKey(1))
	first.exec("DELETE FROM key_changes WHERE changed_at > '2001-01-01'; COMMIT")
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	feed.expectExpired()
}

func testTruncate(t *testing.T, db *session) {
	for _, tables := range []string{"key_changes", "api_keys", "organizations CASCADE"} {
		feed := newReader(t, db)
		db.exec("TRUNCATE " + tables)
		feed.expectExpired()
	}
}

// Such a dump has transaction IDs from the future. They must neither stop the feed nor hide pruning.
func testDumpFromAnotherServer(t *testing.T, db *session) {
	db.exec("INSERT INTO key_changes (xid, organization_id) VALUES ('9000000001', 'acme'); UPDATE key_changes_pruned SET xid = '9000000000'")
	slow := db.begin(deleteKey(1))
	db.exec(addKeys("other", 3, 3))
	feed := newReader(t, db)
	slow.exec("COMMIT")
	feed.expect("1 deleted")
	db.exec(deleteKey(2) + "; DELETE FROM key_changes")
	feed.expectExpired()
	newReader(t, db).expect()
}

func testSchemaRunsAgain(t *testing.T, db *session) {
	const count = "SELECT count(*) FROM pg_constraint"
	feed, constraints := newReader(t, db), db.query(count)
	db.exec(read(t, postgreSQLSchema) + deleteKey(1))
	if feed.expect("1 deleted"); db.query(count) != constraints {
		t.Error("constraints were added again")
	}
}

// After a restore, new transactions get IDs that an old cursor has already passed.
func TestPostgreSQLCursorExpiresAfterARestore(t *testing.T) {
	c := newCluster(t)
	db := c.create(t, read(t, postgreSQLSchema)+addOrganizations)
	c.run(t, "pg_dump", "--format=custom", "--file=dump", db.database)
	feed := newReader(t, db)
	c.run(t, "pg_restore", "--clean", "--dbname="+db.database, "dump")
	feed.expectExpired()

	c.run(t, "pg_basebackup", "--pgdata=backup", "--checkpoint=fast", "--no-sync")
	db.exec(addKeys("acme", 1, 1))
	feed = newReader(t, db)
	c.stop()
	c.replaceData(t, "backup")
	c.start(t)
	feed.app = c.connect(t, db.database)
	feed.app.exec(addKeys("acme", 2, 2) + ";" + addKeys("acme", 3, 3))
	feed.expectExpired()
}

// testIndexUse counts the rows that queries read, which doesn't depend on the machine's speed.
func testIndexUse(t *testing.T, db *session) {
	keys := *manyKeys
	expectReads := func(what string, limit int, query func()) {
		t.Helper()
		const count = `SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class WHERE relnamespace = 'public'::regnamespace`
		for range 7 { // PostgreSQL switches to generic plans after five runs
			before, _ := strconv.Atoi(db.query("BEGIN;" + count))
			query()
			after, _ := strconv.Atoi(db.query(count + "; COMMIT"))
			if after == before || after-before > limit {
				t.Fatalf("%s reads %d rows, want 1 to %d", what, after-before, limit)
			}
		}
	}
	db.begin("SELECT pg_current_xact_id()")
	db.exec(addOrganizations + "; INSERT INTO organizations (id, tier) SELECT n, 'free' FROM generate_series(1, 10000) AS n")
	backlog := newReader(t, db)
	db.exec(addKeys("acme", 1, keys) + ";" + addKeys("other", keys+1, keys+10) + "; ANALYZE")
	feed := newReader(t, db)
	expectReads("a lookup", 10, func() { db.lookUp(hash(1), hash(2)) })
	expectReads("a page of a backlog", 8000, func() { backlog.next() })

	bulk := db.begin(addKeys("1", 2*keys, 2*keys+10_000))
	expectReads("an idle poll", 10, func() { feed.next() })
	db.exec("UPDATE organizations SET tier = 'pro' WHERE id = 'other'")
	feed.drain()
	expectReads("an idle poll after a change", 10, func() { feed.next() })
	bulk.exec("ROLLBACK")
	db.exec("UPDATE organizations SET tier = 'gold' WHERE id = 'other'")
	feed.drain()

	db.exec("UPDATE organizations SET tier = 'pro' WHERE id = 'other'")
	expectReads("a small organization", 100, func() { db.poll(feed.cursor) })
	feed.drain()
	db.exec(upgradeAcme)
	expectReads("a page of a large organization", 8000, func() { feed.next() })
	if rest := len(feed.drain()); rest != keys-7000 {
		t.Errorf("the other pages have %d keys, want %d", rest, keys-7000)
	}
}
