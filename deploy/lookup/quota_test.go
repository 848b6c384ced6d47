//go:build databases

package lookup_test

import (
	"fmt"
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

// firstTables returns the part of a schema that makes only the tables for keys and organizations.
func firstTables(schema string) string {
	tables, _, _ := strings.Cut(schema, "-- Monthly limits")
	return strings.Replace(tables, "BEGIN;", "", 1)
}

// testUpgrade takes an example with only the firstTables.
func testUpgrade(t *testing.T, app example, schema string) {
	app.exec(addOrganizations + ";" + addKeys("acme", 1, 1))
	app.exec(schema + setQuota(app, `quota = '{"requests": 5}'`))
	app.exec(schema)
	expectQuota(t, app, "map[requests:5]")
}
