package client

import (
	"testing"
	"time"
)

// If a miss and an answer coincide, the answer may find the miss counted and the node not yet avoided. The next answer
// must end the avoidance all the same.
func TestAnswerEndsAvoidanceWithoutMisses(t *testing.T) {
	n := &node{names: newNames(), born: time.Now()}
	n.avoidedUntil.Store(int64(time.Hour))
	n.endAvoidance()
	if !n.admit(time.Now()) {
		t.Error("a node that answers is avoided")
	}
}

// A node that answers other calls is not avoided because some wait, as when it forwards them to a node that has
// stopped. Otherwise many such calls would leave the client without a node to ask.
func TestNodeThatAnswersOthersIsNotAvoided(t *testing.T) {
	begun := time.Now()
	now := begun.Add(maxTry)
	for _, answers := range []bool{true, false} {
		n := &node{names: newNames(), born: begun}
		if answers {
			n.noteAnswer(begun.Add(minTry))
		}
		for range maxMisses {
			p := &pendingCall{deadline: begun.Add(time.Hour)}
			p.waitingFor = []*try{{call: p, node: n, begun: begun, due: begun.Add(minTry)}}
			if p.noteOverdue(now); !p.needsTry {
				t.Error("its caller asks no other node")
			}
			p.countMisses(nil)
		}
		if n.isPromising() != answers {
			t.Errorf("it answers others: %v, and is worth a try: %v", answers, n.isPromising())
		}
	}
}
