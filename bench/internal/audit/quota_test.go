package audit

import (
	"testing"
	"time"
)

// A customer has used 1,000 units. The network is cut from 10 s to 20 s, and the nodes agree at 22 s.
func TestJudgeQuotas(t *testing.T) {
	at := func(node string, t Try) Try {
		t.Node = node
		return t
	}
	tries := []Try{
		try(0, 1000, Allowed),
		try(5*sec, 1, Allowed),
		at("near", try(12*sec, 8, Allowed)),
		at("far", try(15*sec, 4, Allowed)),
		at("far", try(16*sec, 100, Unanswered)),
		at("far", try(17*sec, 500, Denied)),
		at("far", try(21*sec, 2, Allowed)),
		withID("a", try(25*sec, 16, Allowed)), withID("a", try(26*sec, 16, Allowed)),
	}
	const allowed, sent = 1031, 1131
	plain := Split{Span: Span{10 * sec, 22 * sec}, Cuts: []Cut{{Span: Span{10 * sec, 20 * sec}, Far: map[string]bool{"far": true}, Shared: map[int]bool{0: true}}}}
	secondFault := plain
	secondFault.Loss = &Loss{From: 10 * sec, To: 22 * sec}
	crash := func(from, to time.Duration) []Loss { return []Loss{{From: from, To: to}} }
	for _, c := range []struct {
		name   string
		faults Faults
		used   uint64
		want   Finding
	}{
		{"all that was allowed", Faults{}, allowed, Finding{}},
		{"all that was sent", Faults{}, sent, Finding{}},
		{"more than was sent", Faults{}, sent + 1, Finding{Overcounted: 1}},
		{"a repeat at a new leader", Faults{Moves: map[int][]Span{0: {{24 * sec, 27 * sec}}}}, sent + 16, Finding{}},
		{"a plain split doubles nothing", Faults{Split: plain}, sent + 1000, Finding{Overcounted: 1000}},
		{"and forgets nothing", Faults{Split: plain}, allowed - 1, Finding{Uncounted: 1}},
		{"a second fault doubles nothing", Faults{Split: secondFault}, sent + 1000, Finding{Overcounted: 1000, Excused: 8 + 2}},
		{"and forgets only one side", Faults{Split: secondFault}, allowed - 14, Finding{Uncounted: 14, Excused: 8 + 2}},
		{"one side crashes and the other is forgotten", Faults{Split: secondFault, Losses: crash(12*sec, 13*sec)}, allowed, Finding{Excused: 14}},
		{"a crash forgets its last moments", Faults{Losses: crash(5*sec, 6*sec)}, allowed, Finding{Excused: 1}},
		{"but never earlier usage", Faults{Losses: crash(0, 6*sec)}, allowed - 1000, Finding{Uncounted: 1000, Excused: 1}},
	} {
		if got := JudgeQuotas(tries, []Count{{Used: c.used}}, sec, c.faults); got[0] != c.want {
			t.Errorf("%s: %+v, want %+v", c.name, got[0], c.want)
		}
	}
}
