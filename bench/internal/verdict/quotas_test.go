package verdict

import (
	"strings"
	"testing"

	"github.com/overten/sluice/bench/internal/audit"
	"github.com/overten/sluice/bench/internal/gateway"
)

func TestQuotas(t *testing.T) {
	forgotten := audit.Finding{Uncounted: 3, Excused: 3}
	for _, c := range []struct {
		name  string
		over  Allowance
		f     audit.Finding
		exact bool
		want  string // "": all holds
	}{
		{"right", Nothing, audit.Finding{}, true, ""},
		{"right, but in doubt", Twice, audit.Finding{}, false, ""},
		{"overcharged after a split", Twice, audit.Finding{Overcounted: 1}, true, "charged more"},
		{"overcharged after a second fault", SplitAnswers, audit.Finding{Overcounted: 1, Excused: 9}, false, "charged more"},
		{"a split forgets nothing", Twice, forgotten, false, "lower count"},
		{"a pause forgets nothing", LateAnswers, forgotten, false, "lower count"},
		{"a crash may forget", LostAnswers, forgotten, false, ""},
		{"a second fault may forget", SplitAnswers, forgotten, false, ""},
		{"but must say so", SplitAnswers, forgotten, true, "reported as exact"},
		{"and forgets no more", SplitAnswers, audit.Finding{Uncounted: 4, Excused: 3}, false, "lower count"},
	} {
		var r Result
		b := Bounds{Over: c.over, Doubles: true}
		r.Add(gateway.Evidence{Customers: []gateway.KeyEvidence{{Finding: c.f, After: gateway.Sight{Exact: c.exact}}}}, b, 0, audit.Never)
		b.Judge(&r)
		if c.want == "" && len(r.Broken) > 0 || c.want != "" && (len(r.Broken) != 1 || !strings.Contains(r.Broken[0], c.want)) {
			t.Errorf("%s: %q, want %q", c.name, r.Broken, c.want)
		}
	}
}
