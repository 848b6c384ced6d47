package client

import (
	"testing"
	"time"
)

// On a busy machine a timer may fire after the deadline of a try that could have got more time. The caller must get a
// report all the same, as it waits for nothing else.
func TestLateTimerStillSendsAReport(t *testing.T) {
	n := &node{names: newNames(), ctx: t.Context(), born: time.Now().Add(-time.Hour)}
	n.noteAnswer(time.Now())
	p := &pendingCall{ctx: t.Context(), reports: make(chan *report, reportsBuffered)}
	begun := time.Now().Add(-time.Second)
	late := &try{call: p, begun: begun, due: begun.Add(40 * time.Millisecond)}
	m := &message{tries: []*try{late}, timer: time.NewTimer(time.Hour)}
	newStream(n).checkTimes(m)
	select {
	case r := <-p.reports:
		if r.isAnswer() || r.node != n {
			t.Errorf("the caller gets %+v", r)
		}
	default:
		t.Error("a caller whose deadline is over got no report")
	}
}
