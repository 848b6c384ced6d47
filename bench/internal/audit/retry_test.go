package audit

import (
	"testing"
	"time"
)

// One unit is asked for twice with the same idempotency key, and the nodes count two.
func TestWhenARetryMayCountAgain(t *testing.T) {
	moved := func(key int, from, to time.Duration) Faults { return Faults{Moves: map[int][]Span{key: {{from, to}}}} }
	first, retry := try(10*sec, 1, Allowed), try(11*sec, 1, Allowed)
	for _, c := range []struct {
		name         string
		first, retry Try
		faults       Faults
		overcounted  uint64
	}{
		{"nothing happened", first, retry, Faults{}, 1},
		{"the first try failed", try(10*sec, 1, Failed), retry, Faults{}, 1},
		{"both tries failed", try(10*sec, 1, Failed), try(11*sec, 1, Failed), Faults{}, 1},
		{"the key moved between the tries", first, retry, moved(0, 10*sec+sec/4, 10*sec+sec/2), 0},
		{"the key moved before", first, retry, moved(0, 0, 9*sec), 1},
		{"the key moved afterward", first, retry, moved(0, 12*sec, 13*sec), 1},
		{"another key moved", first, retry, moved(1, 0, 20*sec), 1},
		{"during a split", first, retry, Faults{Split: Split{Span: Span{5 * sec, 15 * sec}}}, 0},
		{"after a split", first, retry, Faults{Split: Split{Span: Span{5 * sec, 9 * sec}}}, 1},
		{"the leader still remembers the first try", first, try(14*sec, 1, Allowed), Faults{}, 1},
		{"the leader may have forgotten it", first, try(15*sec, 1, Allowed), Faults{}, 0},
		{"the first try may have been decided much later", try(10*sec, 1, Unanswered), retry, Faults{}, 0},
	} {
		tries := []Try{withID("a", c.first), withID("a", c.retry)}
		judge := func(used uint64) Finding {
			return rule.Judge(tries, nil, []Count{{Asked: 20 * sec, Answered: 20 * sec, Used: used}}, c.faults)[0]
		}
		if got := judge(2); got != (Finding{Overcounted: c.overcounted}) {
			t.Errorf("%s: %+v, want %d overcounted", c.name, got, c.overcounted)
		}
		if got := judge(1); got != (Finding{}) {
			t.Errorf("%s: %+v, though the call counts once", c.name, got)
		}
	}
}

func TestARepeatExplainsNoDenial(t *testing.T) {
	tries := []Try{withID("a", try(0, 2, Allowed)), withID("a", try(sec, 2, Allowed)), try(2*sec, 1, Denied)}
	got := rule.Judge(tries, []Call{call(tries[0]), call(tries[2])}, []Count{{Asked: 3 * sec, Answered: 3 * sec, Used: 2}}, Faults{})
	if want := (Finding{Early: 1, Denied: 1}); got[0] != want {
		t.Errorf("%+v, want %+v", got[0], want)
	}
}
