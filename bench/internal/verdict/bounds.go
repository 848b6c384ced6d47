// Package verdict compares what an audit has found with the bounds that the product promises, and reports it.
package verdict

import (
	"fmt"
	"time"

	"github.com/overten/sluice/bench/internal/audit"
	"github.com/overten/sluice/bench/internal/gateway"
)

// An Allowance is what a key may get beyond its limit.
type Allowance int

// The allowances.
const (
	Nothing      Allowance = iota
	LostAnswers            // what the lost nodes decided in their last moments
	LateAnswers            // the same of a node that fell silent, which still knows of it: no hit is forgotten
	Orphans                // LostAnswers, and all if the key's holder and copies died together
	Twice                  // the limit again, and no hit is forgotten
	SplitAnswers           // what the nodes decided during a split with a second fault, which they may also forget
)

// Splits reports whether a is for a cluster whose sides decide separately.
func (a Allowance) Splits() bool { return a == Twice || a == SplitAnswers }

// Denials say when a key may be denied before its callers were told of its whole limit.
type Denials int

// The kinds of denials.
const (
	DeniedIfCounted Denials = iota // as far as tries explain it that may have been counted
	DeniedNever
	DeniedAnyway
)

// Failures say which calls may fail.
type Failures int

// The kinds of failures.
const (
	ImpatientFail Failures = iota // those with a deadline of 50 ms
	NoneFail
	AllFail
)

// LeaseLoss says what may happen to leases.
type LeaseLoss int

// The kinds of losses.
const (
	LeasesKept        LeaseLoss = iota
	ReleasesForgotten           // released leases come back until they expire
	LeasesLost                  // that, and a side of a split that never had a lease says that it is gone
)

// Bounds are what must hold in a disturbance. With the zero value only calls with a deadline of 50 ms may fail, and nothing may be
// lost. No bounds allow a quota to count more than its customer has sent.
type Bounds struct {
	Over     Allowance
	Forgets  uint64 // units of all keys together that may be forgotten besides, where nobody knows whose keys they are
	Denials  Denials
	Failures Failures
	Leases   LeaseLoss

	// Doubles says that a short window may still count requests twice that both sides of a split had.
	Doubles bool

	// MayOverload says that on a busy machine, the disturbance leaves a node so little CPU time that
	// it rejects calls. That explains only the calls that a node rejected as overloaded.
	MayOverload bool

	// A time of 0 is no bound.
	Longest  time.Duration // of a call with a deadline of 5 s
	Answered time.Duration // within which all keys are answered again
	Agreed   time.Duration // within which all nodes agree
	Aside    time.Duration // within which a sick node is set aside
}

// excess returns by how many units f is beyond b.Over: those that the key got, and those that were forgotten. orphan says that
// the key's holder and copies died together.
func (b Bounds) excess(f audit.Finding, orphan bool) (over, uncounted uint64) {
	var more, forgotten uint64
	switch {
	case b.Over == Orphans && orphan && f.Degraded:
		return 0, 0
	case b.Over == Orphans, b.Over == LostAnswers, b.Over == SplitAnswers:
		more, forgotten = f.Excused, f.Excused
	case b.Over == LateAnswers:
		more = f.Excused
	case b.Over == Twice:
		more = gateway.Limit
	}
	return f.Over - min(f.Over, more), f.Uncounted - min(f.Uncounted, forgotten)
}

// Judge adds to r the bounds that it breaks: to r.Slow those that a machine without time for its programs can break too, and
// the others to r.Broken. r must have been filled by Add with the same b.Over.
func (b Bounds) Judge(r *Result) {
	slow := func(format string, args ...any) { r.Slow = append(r.Slow, fmt.Sprintf(format, args...)) }
	for _, u := range []struct {
		what string
		Units
	}{{"over-admitted", r.Over}, {"allowed and not counted", r.Uncounted}} {
		if u.Starved > b.Forgets {
			r.Break("%s: %d units beyond the bound", u.what, u.Starved-b.Forgets)
		} else if u.Excess > b.Forgets {
			slow("%s: %d units beyond the bound, unless nodes had to wait for processors", u.what, u.Excess-b.Forgets)
		}
	}
	if r.Overcounted > 0 {
		r.Break("counted out of nothing: %d units", r.Overcounted)
	}
	r.judgeQuotas()
	if b.Denials != DeniedAnyway && r.Denied > 0 {
		r.Break("falsely denied: %d units beyond tries that may have been counted", r.Denied)
	} else if b.Denials == DeniedNever && r.Early > 0 {
		slow("falsely denied: %d units, though tries explain it that may have been counted", r.Early)
	}
	if n := r.Failed[gateway.Patient]; b.MayOverload && n > 0 && n == r.Overloaded {
		slow("failed at 5 s: %d calls, which an overloaded node rejected", n)
	} else if b.Failures != AllFail && n > 0 {
		r.Break("failed at 5 s: %d calls", n)
	}
	if n := r.Failed[gateway.Impatient]; b.Failures == NoneFail && n > 0 {
		slow("failed at 50 ms: %d calls", n)
	}
	if b.Longest > 0 && r.Longest > b.Longest {
		slow("a call took %s, not %v", Span(r.Longest), b.Longest)
	}
	if b.Answered > 0 && r.Answered > b.Answered {
		slow("all keys were answered after %s, not %v", Span(r.Answered), b.Answered)
	}
	if b.Aside > 0 && r.Aside > b.Aside {
		slow("the sick node was set aside after %s, not %v", Span(r.Aside), b.Aside)
	}
	if b.Agreed > 0 && r.Agreed > b.Agreed {
		r.Break("all nodes agreed after %s, not %v", Span(r.Agreed), b.Agreed)
	}
	if l := r.Leases; b.Leases != LeasesLost && l.Lost > 0 || b.Leases == LeasesKept && l.Doubled+l.Left > 0 {
		r.Break("leases: %d lost, %d doubled, %d left", l.Lost, l.Doubled, l.Left)
	}
}
