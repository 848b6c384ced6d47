package peer

import (
	"reflect"
	"testing"

	"github.com/overten/sluice/internal/testkit/testfill"
)

func TestEveryFieldOfADecisionIsForwarded(t *testing.T) {
	var sent Answer
	testfill.All(&sent.Decision)
	testfill.All(&sent.Windows)
	testfill.All(&sent.Meters)
	m := &sent.Meters[0]
	sent.Decision.Permit, m.Permit, m.MinCost, m.HasMinCost, m.Shadow = 0, 0, 0, false, false // these stay with the node that has them
	received, err := decodeAnswers(nil, appendAnswer(nil, callID{kind: Check}, &sent))
	if err != nil || !reflect.DeepEqual(received[0].Answer, sent) {
		t.Fatalf("the answer\n%+v arrives as\n%+v, %v", sent, received, err)
	}
}
