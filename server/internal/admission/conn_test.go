package admission

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/server/internal/admission/turns"
)

// A flooder is a socket that always has more calls, of one byte each.
type flooder struct{ net.Conn }

func (flooder) Read(p []byte) (int, error) { return min(100, len(p)), nil }

// flood has an overloaded node read 5,000 calls from one connection, and returns how many it read in each of the
// first rounds.
func flood(t *testing.T, call Request) (perRound [8]int) {
	synctest.Test(t, func(t *testing.T) {
		poller := make(manualPoller)
		conn := newOverloaded(poller).NewConn(flooder{}, turns.NewScheduler(), func() {})
		var calls atomic.Int64
		var reader sync.WaitGroup
		defer time.Sleep(time.Minute) // for the last round
		defer reader.Wait()
		defer close(poller)
		reader.Go(func() {
			for range 5000 {
				_, _ = conn.Read(make([]byte, 1))
				conn.Arrive(new(call))
				calls.Add(1)
			}
		})
		for round := range perRound {
			synctest.Wait()
			perRound[round] = int(calls.Swap(0))
			select {
			case poller <- struct{}{}:
			default: // the node has nothing left to do
			}
		}
	})
	return perRound
}

func TestAConnectionIsHeldAfterItsRejections(t *testing.T) {
	tooLarge := Request{Context: t.Context(), Timeout: time.Second, Checks: 1, Bytes: 1 << 30}
	if got, want := flood(t, tooLarge), minBudget/rejectionCost; got[7] != want {
		t.Errorf("the rounds read %v calls, want %d", got, want)
	}
}

func TestAFloodIsNotReadWhileTheQueueIsFull(t *testing.T) {
	patient := Request{Context: t.Context(), Timeout: time.Hour, Checks: 1}
	if got := flood(t, patient); got[0] > maxCalls+2*minBudget/callCost || got[1] == 0 {
		t.Errorf("the rounds read %v calls", got)
	}
}
