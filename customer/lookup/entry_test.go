package lookup

import (
	"os"
	"strings"
	"testing"
)

func TestAnUnusableFieldKeepsItsLastValue(t *testing.T) {
	p := decodingPolicy(t, quotaTiers)
	const (
		own       = `{"tier": "pro", "renews_on": 17, "quota": {"requests": 5}}`
		member    = `{"organization": {"id": 1, "tier": "pro", "renews_on": 17}}`
		suspended = `{"organization": {"id": 1, "tier": "pro", "status": "suspended"}}`
		none      = "unknown" // nothing is stored
	)
	for _, c := range []struct{ last, entry, cached, uncached string }{
		{own, `{"tier": "gold", "renews_on": 3, "quota": {"requests": 9}}`, "active pro@3(requests=9)", none},
		{own, `{"tier": ["ai"]}`, "active pro()", none},
		{own, `{"limits": "5/1m"}`, "active pro()", none},
		{own, `{"tier": "ai", "limits": "5/1m"}`, "active ai()", "active ai()"},
		{own, `{"tier": "ai", "name": {"first": "Ann"}}`, "active ai()", "active ai()"},
		{own, `{"tier": "ai", "renews_on": 32}`, "active ai@17()", "active ai()"},
		{own, `{"tier": "ai", "status": "grace"}`, "unrecognized ai()", "unrecognized ai()"},
		{own, `{"tier": "ai", "status": false}`, "unrecognized ai()", "unrecognized ai()"},
		{own, `{"status": 1, "organization": "acme"}`, "unrecognized", "unrecognized"},
		{own, `{"tier": "ai", "organization": {"status": "grace"}}`, "unrecognized ai()", "unrecognized ai()"},
		{`{"status": "revoked"}`, `{"tier": "ai", "status": "grace"}`, "revoked ai()", "unrecognized ai()"},
		{member, `{"organization": {"id": 2, "tier": "ai", "status": 2}}`, "unrecognized ai() ai()", "unrecognized ai() ai()"},
		{member, `{"status": "grace", "organization": {"id": 1, "tier": "ai", "status": "paused"}}`, "suspended ai() ai()", "suspended ai() ai()"},
		{own, `{"tier": "gold", "status": " Canceled", "renews_on": "x", "quota": 1}`, "suspended", "suspended"},
		{own, `{"tier": "ai", "organization": "acme"}`, none, none},
		{own, `{"tier": "ai", "organization": {"tier": "pro"}}`, none, none},
		{own, `{"tier": "ai", "organization": {"status": "revoked"}}`, "revoked ai()", "revoked ai()"},
		{member, `{"organization": {"id": 1, "tier": "gold", "renews_on": 17}}`, "active pro@17() pro@17()", none},
		{member, `{"organization": {"id": 2, "tier": "gold"}}`, none, none},
		{member, `{"organization": {"id": 2, "tier": "ai", "renews_on": -1}}`, "active ai() ai()", "active ai() ai()"},
		{member, `{"organization": {"id": "small", "tier": true}}`, "active flat() flat()", "active flat() flat()"},
		{suspended, `{"organization": {"id": 1, "tier": "pro", "status": "grace"}}`, "suspended pro() pro()", "unrecognized pro() pro()"},
		{suspended, `{"organization": {"id": 1, "tier": "pro", "status": "past_due"}}`, "active pro() pro()", "active pro() pro()"},
	} {
		o := decodeEntry(value(c.entry), Hash{}, p)
		for last, want := range map[record]string{decodeEntry(value(c.last), Hash{}, p).record: c.cached, {}: c.uncached} {
			r := o.after(&last, p)
			if a, _ := r.resolve(p); describeQuotas(a) != want {
				t.Errorf("%s (cached: %t): got %q, want %q", c.entry, last.exists(), describeQuotas(a), want)
			}
		}
	}
}

func TestTheManualListsEveryStatus(t *testing.T) {
	manual, err := os.ReadFile("../../docs/customers.md")
	if err != nil {
		t.Fatal(err)
	}
	for word, status := range statuses {
		_, row, _ := strings.Cut(string(manual), "\n| `"+status.String()+"` |")
		if row, _, _ = strings.Cut(row, "\n"); word != status.String() && !strings.Contains(row, "`"+word+"`") {
			t.Errorf("the row for %v lacks %s", status, word)
		}
	}
}
