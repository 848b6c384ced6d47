//go:build databases

package lookup_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// An example is an application with an empty database. This file has the tests that all must pass.
type example interface {
	exec(sql string)
	lookUp(hashes ...string) (body string)
	poll(since string) (status int, body string)
	// keyLookup returns the fields of a policy's key_lookup with which Sluice reaches the example.
	keyLookup() string
	// quotaTable returns the table or view that has the organizations' quotas.
	quotaTable() string
}

func testExample(t *testing.T, start func(*testing.T) example) {
	for name, test := range map[string]func(*testing.T, func(*testing.T) example){
		"statements":         testStatements,
		"large organization": testLargeOrganization,
		"repeated changes":   testRepeatedChanges,
		"pruning":            testPruning,
		"foreign cursors":    testForeignCursors,
		"cache":              testCache,
		"quotas":             testQuotas,
		"change of tier":     testChangeOfTier,
	} {
		t.Run(name, func(t *testing.T) { test(t, start) })
	}
}

type entry struct {
	Tier, Name, Status string
	Organization       struct {
		ID, Tier, Name, Status string
		Quota                  map[string]int
	}
}

type page struct {
	Keys   map[string]*entry
	Cursor string
}

func decode(t *testing.T, body string) (p page) {
	t.Helper()
	if err := json.Unmarshal([]byte(body), &p); err != nil || p.Keys == nil {
		t.Fatalf("invalid response %.200s: %v", body, err)
	}
	return p
}

// A reader follows a feed as Sluice does.
type reader struct {
	t      *testing.T
	app    example
	cursor string
}

func newReader(t *testing.T, app example) *reader {
	t.Helper()
	r := &reader{t: t, app: app}
	if keys := r.next(); len(keys) > 0 {
		t.Fatalf("the first poll returns %d keys", len(keys))
	}
	return r
}

func (r *reader) next() map[string]*entry {
	r.t.Helper()
	status, body := r.app.poll(r.cursor)
	if status != http.StatusOK {
		r.t.Fatalf("status %d for the cursor %q", status, r.cursor)
	}
	p := decode(r.t, body)
	if len(p.Keys) > 1000 || p.Cursor == "" || len(p.Cursor) > 4096 {
		r.t.Fatalf("a page has %d entries and the cursor %q", len(p.Keys), p.Cursor)
	}
	r.cursor = p.Cursor
	return p.Keys
}

// drain reads until the cursor stays the same, and returns the last entry of each key.
func (r *reader) drain() map[string]*entry {
	r.t.Helper()
	all := make(map[string]*entry)
	for before := ""; before != r.cursor; {
		before = r.cursor
		maps.Copy(all, r.next())
	}
	return all
}

// expect drains the feed, and compares it with lines such as "1 active acme/pro" and "2 deleted".
func (r *reader) expect(want ...string) {
	r.t.Helper()
	var got []string
	for sha256, e := range r.drain() {
		state := "deleted"
		if e != nil {
			state = fmt.Sprintf("%s %s/%s", e.Status, e.Organization.ID, e.Organization.Tier)
		}
		got = append(got, strings.TrimLeft(sha256, "0")+" "+state)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		r.t.Fatalf("the feed has %q, want %q", got, want)
	}
}

func (r *reader) expectExpired() {
	r.t.Helper()
	if status, _ := r.app.poll(r.cursor); status != http.StatusGone {
		r.t.Errorf("status %d for the cursor %q, want 410", status, r.cursor)
	}
}

func hash(n int) string { return fmt.Sprintf("%064d", n) }

const addOrganizations = "INSERT INTO organizations (id, tier) VALUES ('acme', 'free'), ('other', 'free')"

// addKeys returns a statement that adds the keys first to last.
func addKeys(organization string, first, last int) string {
	return fmt.Sprintf(`INSERT INTO api_keys (sha256, organization_id)
		WITH RECURSIVE numbers (n) AS (SELECT %d UNION ALL SELECT n + 1 FROM numbers WHERE n < %d)
		SELECT substr('%s' || n, length('' || n) + 1), '%s' FROM numbers`, first, last, hash(0), organization)
}

func updateKey(n int, assignment string) string {
	return fmt.Sprintf("UPDATE api_keys SET %s WHERE sha256 = '%s'", assignment, hash(n))
}

func deleteKey(n int) string { return "DELETE FROM api_keys WHERE sha256 = '" + hash(n) + "'" }

const (
	revoked     = "status = 'revoked'"
	upgradeAcme = "UPDATE organizations SET tier = 'pro' WHERE id = 'acme'"
)

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func testStatements(t *testing.T, start func(*testing.T) example) {
	app := start(t)
	feed := newReader(t, app)
	for _, step := range []struct {
		sql  string
		want []string
	}{
		{addOrganizations, nil},
		{addKeys("acme", 1, 2), []string{"1 active acme/free", "2 active acme/free"}},
		{upgradeAcme, []string{"1 active acme/pro", "2 active acme/pro"}},
		{updateKey(1, revoked), []string{"1 revoked acme/pro"}},
		{updateKey(1, "sha256 = '"+hash(3)+"'"), []string{"1 deleted", "3 revoked acme/pro"}},
		{updateKey(2, "organization_id = 'other'"), []string{"2 active other/free"}},
		{"DELETE FROM organizations WHERE id = 'acme'", []string{"3 deleted"}},
		{updateKey(2, "organization_id = NULL, tier = 'pro'"), []string{"2 active /"}},
		{"BEGIN; " + deleteKey(2) + "; ROLLBACK", nil},
		{deleteKey(2), []string{"2 deleted"}},
	} {
		t.Log(step.sql)
		app.exec(step.sql)
		again := *feed
		feed.expect(step.want...)
		looked := decode(t, app.lookUp(hash(1), hash(2), hash(3))).Keys
		for sha256, e := range again.drain() {
			if !reflect.DeepEqual(e, looked[sha256]) {
				t.Errorf("the feed has %v, but the lookup has %v", e, looked[sha256])
			}
		}
	}
}

func testLargeOrganization(t *testing.T, start func(*testing.T) example) {
	app := start(t)
	app.exec(addOrganizations + ";" + addKeys("acme", 1, 2500) + ";" + addKeys("other", 3000, 3000))
	feed := newReader(t, app)
	app.exec("BEGIN;" + upgradeAcme + ";" + updateKey(3000, revoked) + "; COMMIT")
	all := make(map[string]*entry)
	for _, want := range []int{1000, 1000, 501, 0} {
		keys := feed.next()
		if maps.Copy(all, keys); len(keys) != want {
			t.Fatalf("a page has %d entries, want %d", len(keys), want)
		}
	}
	if len(all) != 2501 {
		t.Errorf("the pages have %d different keys", len(all))
	}
}

// Sluice takes a small page for the end of a backlog, so repetitions must not use up a page.
func testRepeatedChanges(t *testing.T, start func(*testing.T) example) {
	app := start(t)
	app.exec(addOrganizations + ";" + addKeys("acme", 1, 2))
	feed := newReader(t, app)
	app.exec("BEGIN;" + strings.Repeat(upgradeAcme+";"+updateKey(1, revoked)+";", 600) + addKeys("other", 3, 3) + "; COMMIT")
	if keys := feed.next(); len(keys) != 3 {
		t.Errorf("the page has %d entries, want 3", len(keys))
	}
}

func testPruning(t *testing.T, start func(*testing.T) example) {
	app := start(t)
	behind := newReader(t, app)
	app.exec(addOrganizations + ";" + addKeys("acme", 1, 2))
	current := newReader(t, app)
	app.exec("DELETE FROM key_changes")
	behind.expectExpired()
	restarted := newReader(t, app)
	app.exec(deleteKey(1))
	current.expect("1 deleted")
	restarted.expect("1 deleted")
}

func testForeignCursors(t *testing.T, start func(*testing.T) example) {
	app, other := start(t), start(t)
	own := newReader(t, app).cursor
	for _, cursor := range []string{
		newReader(t, other).cursor, "0", "1", "-1", "a", "/", ":", "'", "1:1", strings.Repeat("9", 4096),
		own + "x", own + "/", own + "/a/b/c/d", own[1:],
	} {
		(&reader{t, app, cursor}).expectExpired()
	}
}

// The ttl is a day, so only the feed can bring the changes.
func testCache(t *testing.T, start func(*testing.T) example) {
	app := start(t)
	p, err := policy.Parse([]byte("tiers: {free: {windows: [{limit: 1}]}, pro: {windows: [{limit: 2, per: calendar_month}]}}\n" +
		"key_lookup: {ttl: 1d, " + app.keyLookup() + "}"))
	if err != nil {
		t.Fatal(err)
	}
	const key = "sk_live_first"
	resolved, _ := p.Resolve(key, "")
	app.exec(addOrganizations)
	if err := lookup.CheckFeed(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	cache := lookup.New(lookup.Config{})
	t.Cleanup(cache.Close)
	cache.SetPolicy(p)
	for _, step := range []struct {
		sql, tier, quota string
		status           policy.Status
	}{
		{"INSERT INTO api_keys (sha256, organization_id) VALUES ('" + policy.HashKey(key) + "', 'acme')", "free", "", policy.Active},
		{upgradeAcme, "pro", "", policy.Active},
		{setQuota(app, `quota = '{"requests": 7}'`), "pro", "requests=7", policy.Active},
		{setQuota(app, "quota = NULL"), "pro", "", policy.Active},
		{"UPDATE organizations SET status = 'suspended'", "", "", policy.Suspended},
		{"UPDATE organizations SET status = 'active'; DELETE FROM key_changes", "pro", "", policy.Active},
		{"DELETE FROM organizations", "", "", policy.Unknown},
	} {
		app.exec(step.sql)
		testwait.Until(t, step.sql, func() bool {
			a, _ := cache.Get(p, key, resolved.SHA256)
			return a.Answered && a.Status == step.status && (step.tier == "" || a.Tier.Name() == step.tier && a.Tier.Quota().String() == step.quota)
		})
	}
}
