package audit

import (
	"testing"
	"time"
)

// The network is cut from 10 s to 20 s. A key is allowed 2 of its 3 units, and is then denied and counts 4.
func TestWhatASplitMayCountTwice(t *testing.T) {
	cut := Span{10 * sec, 20 * sec}
	shared := Split{Span: Span{10 * sec, 22 * sec}, Cuts: []Cut{{Span: cut, Shared: map[int]bool{0: true}}}}
	oneSided := Split{Span: shared.Span, Cuts: []Cut{{Span: cut, Shared: map[int]bool{1: true}}}}
	secondFault := Split{Span: shared.Span, Cuts: oneSided.Cuts, Loss: &Loss{}}
	for _, c := range []struct {
		name            string
		split           Split
		allowed, denied time.Duration
		explained       bool
	}{
		{"both sides had the request", shared, 5 * sec, 25 * sec, true},
		{"only one side had the key", oneSided, 5 * sec, 25 * sec, false},
		{"one side allowed the request during the cut", shared, 15 * sec, 25 * sec, false},
		{"the sides have not met yet", shared, 5 * sec, 15 * sec, false},
		{"the request has left the window", shared, 5 * sec, 70 * sec, false},
		{"a second fault, for any key", secondFault, 15 * sec, 25 * sec, true},
		{"a request after a second fault", secondFault, 23 * sec, 25 * sec, false},
	} {
		tries := []Try{try(c.allowed, 2, Allowed), try(c.denied, 1, Denied)}
		count := Count{Asked: c.denied, Answered: c.denied, Used: 4}
		got := rule.Judge(tries, []Call{call(tries[0]), call(tries[1])}, []Count{count}, Faults{Split: c.split})[0]
		if (got.Denied == 0) != c.explained || (got.Doubled == got.Overcounted) != c.explained || got.Overcounted == 0 {
			t.Errorf("%s: %+v, want explained: %v", c.name, got, c.explained)
		}
	}
	count := Count{Asked: 25 * sec, Answered: 25 * sec, Used: 3}
	got := rule.Judge([]Try{try(5*sec, 1, Allowed)}, nil, []Count{count}, Faults{Split: shared})[0]
	if want := (Finding{Overcounted: 2, Doubled: 1}); got != want {
		t.Errorf("counted three times: %+v, want %+v", got, want)
	}
}

func TestOnlyASecondFaultMayForgetASplit(t *testing.T) {
	tries := []Try{try(5*sec, 1, Allowed), try(15*sec, 2, Allowed)}
	for loss, want := range map[*Loss]uint64{nil: 0, {Keys: map[int]bool{0: true}, From: 10 * sec, To: 22 * sec}: 2} {
		faults := Faults{Split: Split{Span: Span{10 * sec, 22 * sec}, Loss: loss}}
		if got := rule.Judge(tries, nil, []Count{{Asked: 25 * sec, Answered: 25 * sec, Used: 1}}, faults)[0]; got.Excused != want {
			t.Errorf("loss %+v: %d units may be forgotten, want %d", loss, got.Excused, want)
		}
	}
}
