//go:build databases

package lookup_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

func setQuota(app example, assignment string) string {
	return "UPDATE " + app.quotaTable() + " SET " + assignment + " WHERE id = 'acme'"
}

var invalidQuotas = []string{
	`quota = '150000'`, `quota = '{"requests": 1'`, `temporary_quota = '[1]', temporary_quota_ends_at = '2999-01-01'`,
	`temporary_quota = '{"requests": 1}'`, `temporary_quota = '{"requests": 1}', temporary_quota_ends_at = 'soon'`,
}

// expectQuota compares the quota that a lookup returns for the organization of key 1.
func expectQuota(t *testing.T, app example, want string) {
	t.Helper()
	body := app.lookUp(hash(1))
	if e := decode(t, body).Keys[hash(1)]; e == nil || fmt.Sprint(e.Organization.Quota) != want {
		t.Errorf("the lookup returns %s, want the quota %s", body, want)
	}
}

func testQuotas(t *testing.T, start func(*testing.T) example) {
	app := start(t)
	app.exec(addOrganizations + ";" + addKeys("acme", 1, 1) + ";" + addKeys("other", 2, 2))
	feed := newReader(t, app)
	for _, step := range []struct{ sql, want string }{
		{setQuota(app, `temporary_quota = '{"requests": 9}', temporary_quota_ends_at = '2999-01-17 00:00Z'`), "map[requests:9]"},
		{setQuota(app, `quota = '{"requests": 5, "tokens": 6}'`), "map[requests:9 tokens:6]"},
		{setQuota(app, `temporary_quota_ends_at = '2001-01-17 00:00Z'`), "map[requests:5 tokens:6]"},
		{"UPDATE " + app.quotaTable() + " SET temporary_quota = NULL WHERE temporary_quota IS NOT NULL AND temporary_quota_ends_at <= CURRENT_TIMESTAMP",
			"map[requests:5 tokens:6]"},
		{"UPDATE organizations SET id = 'new' WHERE id = 'acme';" + updateKey(1, "organization_id = 'new'"), "map[requests:5 tokens:6]"},
		{deleteKey(1) + "; DELETE FROM organizations WHERE id = 'new'; INSERT INTO organizations (id, tier) VALUES ('new', 'free');" +
			addKeys("new", 1, 1), "map[]"},
	} {
		t.Log(step.sql)
		app.exec(step.sql)
		expectQuota(t, app, step.want)
		if keys := feed.drain(); len(keys) != 1 || fmt.Sprint(keys[hash(1)].Organization.Quota) != step.want {
			t.Errorf("the feed has %d keys, and %+v", len(keys), keys[hash(1)])
		}
	}
}

const (
	extraQuota = `temporary_quota = '{"requests": 9, "tokens": 8}', temporary_quota_ends_at = '2999-01-17 00:00Z'`
	// The results of a lookup with extraQuota, and without any quota.
	withExtra, noQuota = "map[requests:9 tokens:8]", "map[]"
)

// expectAfter runs each statement on an organization that has the tier basic, a negotiated quota and extraQuota. It
// compares the quota that a lookup then returns with the statement's value in the map.
func expectAfter(t *testing.T, app example, statements map[string]string) {
	t.Helper()
	for sql, want := range statements {
		t.Log(sql)
		app.exec("DELETE FROM api_keys; DELETE FROM organizations;" + addOrganizations + ";" + addKeys("acme", 1, 1) +
			"; UPDATE organizations SET tier = 'basic';" + setQuota(app, `quota = '{"tokens": 6}', `+extraQuota))
		feed := newReader(t, app)
		app.exec(sql)
		expectQuota(t, app, want)
		if e := feed.drain()[hash(1)]; e == nil && want != withExtra || e != nil && fmt.Sprint(e.Organization.Quota) != want {
			t.Errorf("the feed has %+v, want the quota %s", e, want)
		}
	}
}

func testChangeOfTier(t *testing.T, start func(*testing.T) example) {
	const upsert = "INSERT INTO organizations (id, tier) VALUES ('acme', 'pro') ON CONFLICT (id) DO "
	const rename = "UPDATE organizations SET id = 'new', tier = 'pro' WHERE id = 'acme';"
	app := start(t)
	expectAfter(t, app, map[string]string{
		upgradeAcme:                                      noQuota,
		"UPDATE organizations SET tier = 'free'":         noQuota,
		upsert + "UPDATE SET tier = excluded.tier":       noQuota,
		rename + updateKey(1, "organization_id = 'new'"): noQuota,

		upgradeAcme + ";" + setQuota(app, extraQuota):              withExtra,
		"UPDATE organizations SET tier = 'basic', name = 'Acme'":   withExtra,
		"UPDATE organizations SET tier = 'pro' WHERE id = 'other'": withExtra,
		upsert + "NOTHING":           withExtra,
		updateKey(1, "tier = 'pro'"): withExtra,
		"UPDATE organizations SET name = 'Acme';" + setQuota(app, "temporary_quota = NULL"): "map[tokens:6]",
	})
}

// firstTables returns the part of a schema that makes only the tables for keys and organizations.
func firstTables(schema string) string {
	tables, _, _ := strings.Cut(schema, "-- Monthly limits")
	return strings.Replace(tables, "BEGIN;", "", 1)
}

// releasedSchema returns a schema file as it was in release 0.3.0.
func releasedSchema(t *testing.T, file string) string {
	t.Helper()
	text, err := exec.CommandContext(t.Context(), "git", "show", "df4ad5c7:./"+file).Output()
	if err != nil {
		t.Fatalf("git show: %v", err)
	}
	return string(text)
}

// testMigration takes an example with the releasedSchema. Its data and cursors must survive.
func testMigration(t *testing.T, app example, schema string) {
	app.exec(addOrganizations + ";" + addKeys("acme", 1, 2) + ";" + setQuota(app, `quota = '{"tokens": 6}', `+extraQuota))
	app.exec("DELETE FROM key_changes")
	feed := newReader(t, app)
	app.exec(updateKey(2, revoked))
	app.exec(schema)
	app.exec(schema)
	expectQuota(t, app, withExtra)
	feed.expect("2 revoked acme/free")
	app.exec(upgradeAcme)
	expectQuota(t, app, noQuota)
	feed.expect("1 active acme/pro", "2 revoked acme/pro")
}

// testUpgrade takes an example with only the firstTables.
func testUpgrade(t *testing.T, app example, schema string) {
	app.exec(addOrganizations + ";" + addKeys("acme", 1, 1))
	app.exec(schema + setQuota(app, `quota = '{"requests": 5}'`))
	app.exec(schema)
	expectQuota(t, app, "map[requests:5]")
}
