//go:build databases && unix

package lookup_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/testkit/testrand"
)

var randomSteps = flag.Int("steps", 3000, "how many steps the test of random PostgreSQL transactions takes")

// A replica that only follows the feed must end up with what the tables have. Pages are tiny, so
// that transactions commit between them.
func testRandomTransactions(t *testing.T, c *cluster) {
	schema := read(t, postgreSQLSchema)
	for _, limit := range [][2]string{{"int := 1000", "int := 3"}, {"int := 5000", "int := 5"}} {
		if strings.Count(schema, limit[0]) != 1 {
			t.Fatalf("the schema has no %q", limit[0])
		}
		schema = strings.Replace(schema, limit[0], limit[1], 1)
	}
	db, random := c.create(t, schema), testrand.New(t)
	var writers []*session
	for range 5 {
		writers = append(writers, db.begin("SET lock_timeout = 1; COMMIT; BEGIN"))
	}
	feed, replica := newReader(t, db), make(map[string]string)
	apply := func(keys map[string]*entry) {
		for sha256, e := range keys {
			if delete(replica, sha256); e != nil {
				replica[sha256] = e.Name + "," + e.Organization.ID + "," + e.Organization.Name
			}
		}
	}
	for step := range *randomSteps {
		switch writer, n := writers[random.IntN(len(writers))], random.IntN(100); {
		case n < 55:
			// One goroutine drives all sessions, so a statement that would wait for a lock is left out.
			writer.exec("DO $$ BEGIN " + randomStatement(random, step) +
				"; EXCEPTION WHEN lock_not_available OR query_canceled OR integrity_constraint_violation THEN NULL; END $$")
		case n < 78:
			writer.exec("COMMIT; BEGIN")
		case n < 80:
			writer.exec("ROLLBACK; BEGIN")
		case n < 95:
			apply(feed.next())
		case n < 96:
			feed, replica = newReader(t, db), readTables(db)
		default:
			if apply(feed.drain()); !maps.Equal(replica, readTables(db)) {
				t.Fatalf("step %d: the feed gives\n%v\nbut the tables have\n%v", step, replica, readTables(db))
			}
		}
	}
}

func randomStatement(random *rand.Rand, step int) string {
	key, organization := 1+random.IntN(40), fmt.Sprint(random.IntN(5))
	switch n := random.IntN(30); {
	case n < 3:
		return "INSERT INTO organizations (id, tier) VALUES ('" + organization + "', 'free')"
	case n < 9:
		return fmt.Sprintf("UPDATE organizations SET name = '%d' WHERE id = '%s'", step, organization)
	case n < 10:
		return fmt.Sprintf("UPDATE organizations SET id = '%d' WHERE id = '%s'", random.IntN(5), organization)
	case n < 11:
		return "DELETE FROM organizations WHERE id = '" + organization + "'"
	case n < 20:
		return addKeys(organization, key, key)
	case n < 23:
		return updateKey(key, fmt.Sprintf("name = '%d'", step))
	case n < 27:
		return updateKey(key, "organization_id = '"+organization+"'")
	case n < 29:
		return updateKey(key, "sha256 = '"+hash(1+random.IntN(40))+"'")
	}
	return deleteKey(key)
}

func readTables(db *session) map[string]string {
	keys := make(map[string]string)
	rows := db.query("SELECT sha256, concat(k.name, ',', o.id, ',', o.name) FROM api_keys k JOIN organizations o ON o.id = organization_id")
	for row := range strings.FieldsSeq(rows) {
		sha256, state, _ := strings.Cut(row, "|")
		keys[sha256] = state
	}
	return keys
}
