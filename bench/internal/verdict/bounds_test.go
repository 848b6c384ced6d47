package verdict

import (
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/bench/internal/audit"
	"github.com/overten/sluice/bench/internal/gateway"
)

func TestExcess(t *testing.T) {
	for _, c := range []struct {
		name            string
		allowance       Allowance
		f               audit.Finding
		orphan          bool
		over, uncounted uint64
	}{
		{"nothing is nothing", Nothing, audit.Finding{Over: 1, Uncounted: 2, Excused: 9}, false, 1, 2},
		{"as much as was answered last", LostAnswers, audit.Finding{Over: 3, Uncounted: 3, Excused: 3}, false, 0, 0},
		{"more than was answered last", LostAnswers, audit.Finding{Over: 4, Uncounted: 5, Excused: 3}, false, 1, 2},
		{"a paused node's last answers were not heard of", LateAnswers, audit.Finding{Over: 4, Excused: 3}, false, 1, 0},
		{"and are not forgotten", LateAnswers, audit.Finding{Uncounted: 2, Excused: 3}, false, 0, 2},
		{"a split doubles", Twice, audit.Finding{Over: gateway.Limit}, false, 0, 0},
		{"and no more", Twice, audit.Finding{Over: gateway.Limit + 1}, false, 1, 0},
		{"a split forgets nothing", Twice, audit.Finding{Uncounted: 1}, false, 0, 1},
		{"a second fault may forget the split", SplitAnswers, audit.Finding{Over: 4, Uncounted: 5, Excused: 3}, false, 1, 2},
		{"an orphan starts again", Orphans, audit.Finding{Over: 55, Uncounted: 20, Degraded: true}, true, 0, 0},
		{"but says so", Orphans, audit.Finding{Over: 55, Uncounted: 20}, true, 55, 20},
		{"no other key does", Orphans, audit.Finding{Over: 5, Uncounted: 2, Excused: 1, Degraded: true}, false, 4, 1},
	} {
		over, uncounted := Bounds{Over: c.allowance}.excess(c.f, c.orphan)
		if over != c.over || uncounted != c.uncounted {
			t.Errorf("%s: %d over and %d uncounted, want %d and %d", c.name, over, uncounted, c.over, c.uncounted)
		}
	}
}

func TestJudge(t *testing.T) {
	planned := Bounds{Failures: NoneFail, Denials: DeniedNever}
	crashed := Bounds{Over: LostAnswers, Longest: time.Second, Answered: time.Second, Agreed: 10 * time.Second}
	failed := func(patient, impatient int) Result { return Result{Failed: [...]int{patient, impatient}} }
	for _, c := range []struct {
		bounds Bounds
		r      Result
		want   string // "": all holds
	}{
		{planned, Result{}, ""},
		{planned, Result{Early: 1}, "falsely denied: 1 units, though"},
		{planned, failed(0, 1), "failed at 50 ms"},
		{planned, failed(1, 0), "failed at 5 s"},
		{planned, Result{Over: Units{Excess: 1}}, "over-admitted: 1 "},
		{planned, Result{Over: Units{Excess: 3, Starved: 2}}, "over-admitted: 2 "},
		{planned, Result{Uncounted: Units{Excess: 1}}, "not counted: 1 "},
		{planned, Result{Uncounted: Units{Excess: 3, Starved: 2}}, "not counted: 2 "},
		{planned, Result{Overcounted: 1}, "out of nothing: 1 "},
		{planned, Result{Leases: gateway.Leases{Left: 1}}, "0 lost, 0 doubled, 1 left"},
		{planned, Result{Leases: gateway.Leases{Doubled: 1}}, "0 lost, 1 doubled"},
		{crashed, Result{Early: 7, Longest: time.Second, Answered: time.Second, Agreed: 10 * time.Second}, ""},
		{crashed, failed(0, 9), ""},
		{crashed, failed(2, 9), "failed at 5 s: 2 "},
		{crashed, Result{Denied: 1}, "falsely denied: 1 "},
		{crashed, Result{Longest: 2 * time.Second}, "a call took 2s, not 1s"},
		{crashed, Result{Answered: audit.Never}, "answered after never, not 1s"},
		{crashed, Result{Agreed: 11 * time.Second}, "agreed after 11s, not 10s"},
		{Bounds{Failures: AllFail}, failed(2, 9), ""},
		{Bounds{Denials: DeniedAnyway}, Result{Early: 1, Denied: 1}, ""},
		{Bounds{Leases: ReleasesForgotten}, Result{Leases: gateway.Leases{Doubled: 1, Left: 1}}, ""},
		{Bounds{Leases: ReleasesForgotten}, Result{Leases: gateway.Leases{Lost: 1}}, "1 lost"},
		{Bounds{Leases: LeasesLost}, Result{Leases: gateway.Leases{Lost: 1, Doubled: 1}}, ""},
	} {
		c.bounds.Judge(&c.r)
		broken := append(c.r.Broken, c.r.Slow...)
		if c.want == "" && len(broken) > 0 || c.want != "" && (len(broken) != 1 || !strings.Contains(broken[0], c.want)) {
			t.Errorf("%+v: %q, want %q", c.r, broken, c.want)
		}
	}
}

// The short form runs on machines that have no time for it. There it must still find each unit too much that a node did
// not allow just before it was paused.
func TestOnlyLastMomentsAreExplainedByABusyMachine(t *testing.T) {
	b := Bounds{Over: LostAnswers}
	judge := func(findings ...audit.Finding) (r Result) {
		for _, f := range findings {
			r.Add(gateway.Evidence{Keys: []gateway.KeyEvidence{{Finding: f}}}, b, 0, audit.Never)
		}
		b.Judge(&r)
		return r
	}
	starved := audit.Finding{Over: 3, Excused: 1, Starved: 3}
	if r := judge(starved); len(r.Broken) != 0 || len(r.Slow) != 1 {
		t.Errorf("broken: %q, slow: %q, want it to be slow", r.Broken, r.Slow)
	}
	if r := judge(starved, audit.Finding{Over: 1}); len(r.Broken) != 1 || len(r.Slow) != 0 {
		t.Errorf("broken: %q, slow: %q, want it to be broken", r.Broken, r.Slow)
	}
}

func TestOnlySomeSplitsMayLeaveRequestsDoubled(t *testing.T) {
	for doubles, want := range map[bool]uint64{false: 5, true: 2} {
		var r Result
		key := gateway.KeyEvidence{Overcounted: 5, Doubled: 3}
		if r.Add(gateway.Evidence{Keys: []gateway.KeyEvidence{key}}, Bounds{Doubles: doubles}, 0, audit.Never); r.Overcounted != want {
			t.Errorf("Doubles %v: %d units are overcounted, want %d", doubles, r.Overcounted, want)
		}
	}
}

func TestTable(t *testing.T) {
	var b strings.Builder
	WriteTable(&b, []Result{
		{Name: "kill", Window: 10 * time.Minute, Calls: 9, Over: Units{All: 3}, Excused: 4, Failed: [...]int{0, 7}, P99: time.Second, Answered: audit.Never, Others: 0.5, Broken: []string{"answered"}},
		{Name: "install", Took: 2400 * time.Millisecond, Stalled: -1},
	})
	_, rows, _ := strings.Cut(b.String(), "verdict\n")
	want := "kill 10m - 9 3 (4) 0 (0) 0 / 7 1s - never - 0 / 0 0 / 0 / 0 50 % - BROKEN install - 2s 0 0 (0) 0 (0) 0 / 0 - - - - 0 / 0 0 / 0 / 0 - - holds"
	if got := strings.Join(strings.Fields(rows), " "); got != want {
		t.Errorf("the rows are %q, want %q", got, want)
	}
}

func TestANodeThatIsSetAsideLate(t *testing.T) {
	r := Result{Name: "stalls", Window: time.Minute, Aside: 9 * time.Second, Emptied: 10 * time.Second}
	Bounds{Aside: 8 * time.Second}.Judge(&r)
	if len(r.Broken) != 0 || len(r.Slow) != 1 {
		t.Errorf("broken: %q, slow: %q, want it to be slow", r.Broken, r.Slow)
	}
	var b strings.Builder
	WriteTable(&b, []Result{{Name: "kill"}, r})
	_, rows, _ := strings.Cut(b.String(), "returned\n")
	if got, want := strings.Join(strings.Fields(rows), " "), "stalls 1m 9s 10s -"; got != want {
		t.Errorf("the rows are %q, want %q", got, want)
	}
}

func TestOverloadExplainsOnlyRejectedCalls(t *testing.T) {
	rejected, timedOut := audit.Call{Outcome: audit.Failed, Overloaded: true}, audit.Call{Outcome: audit.Failed}
	impatient := audit.Call{Group: gateway.Impatient, Outcome: audit.Failed, Overloaded: true}
	for _, c := range []struct {
		name         string
		mayOverload  bool
		calls        []audit.Call
		broken, slow int
	}{
		{"rejected", true, []audit.Call{rejected}, 0, 1},
		{"rejected without a reason for overload", false, []audit.Call{rejected}, 1, 0},
		{"another call timed out", true, []audit.Call{rejected, timedOut}, 1, 0},
		{"only an impatient call was rejected", true, []audit.Call{impatient, timedOut}, 1, 0},
	} {
		var r Result
		b := Bounds{MayOverload: c.mayOverload}
		r.Add(gateway.Evidence{Keys: []gateway.KeyEvidence{{Calls: c.calls}}}, b, 0, audit.Never)
		if b.Judge(&r); len(r.Broken) != c.broken || len(r.Slow) != c.slow {
			t.Errorf("%s: broken: %q, slow: %q, want %d and %d", c.name, r.Broken, r.Slow, c.broken, c.slow)
		}
	}
}

func TestSpan(t *testing.T) {
	for d, want := range map[time.Duration]string{
		audit.Never: "never", 0: "-", 4123 * time.Microsecond: "4.12ms", 65400 * time.Microsecond: "65ms",
		1234 * time.Millisecond: "1.23s", time.Minute: "1m", 10 * time.Minute: "10m", 62 * time.Second: "1m2s",
	} {
		if got := Span(d); got != want {
			t.Errorf("Span(%d) = %s, want %s", d, got, want)
		}
	}
}
