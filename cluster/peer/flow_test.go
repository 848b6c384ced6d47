package peer

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// A batch is a number of checks that were forwarded to the node b. Its counters have their answers.
type batch struct {
	done                        sync.WaitGroup
	decided, undecided, unknown atomic.Int64
}

func (m *member) forwardBatch(ctx context.Context, flow any, checks int, timeout time.Duration) *batch {
	calls := make([]*Call, checks)
	for i := range calls {
		calls[i] = &Call{Kind: Check, Flow: flow, Deadline: m.Clock().Add(timeout)}
	}
	b := new(batch)
	b.done.Add(checks)
	m.Forward(ctx, "b", calls, func(_ int, a Answer) {
		defer b.done.Done()
		switch {
		case a.Undecided:
			b.undecided.Add(1)
		case a.Unknown:
			b.unknown.Add(1)
		default:
			b.decided.Add(1)
		}
	})
	return b
}

func (m *member) setDecide(decide func(context.Context, []*Call, func(int, Answer))) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.decide = decide
}

func TestAFloodOfBatchesHoldsUpNoOtherCalls(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		const perCall, flooded = 10 * time.Microsecond, 10 * flowWindow
		a, b := nw.startPair(t)
		b.setDecide(func(_ context.Context, calls []*Call, done func(int, Answer)) {
			time.Sleep(time.Duration(len(calls)) * perCall)
			for i := range calls {
				done(i, Answer{})
			}
		})
		flood := a.forwardBatch(t.Context(), "flood", flooded, testwait.Deadline)
		for _, flow := range []any{nil, "another client"} {
			began := time.Now()
			other := a.forwardBatch(t.Context(), flow, 1, testwait.Deadline)
			other.done.Wait()
			if took, want := time.Since(began), 2*flowWindow*perCall; other.decided.Load() != 1 || took > want {
				t.Errorf("flow %v: %d decided after %v, want 1 within %v", flow, other.decided.Load(), took, want)
			}
		}
		if flood.done.Wait(); flood.decided.Load() != flooded {
			t.Errorf("%d of the flood's %d calls were decided", flood.decided.Load(), flooded)
		}
	})
}

// However the calls of a flow end, each gets one answer, and gives its place in the window back.
func TestHeldCallsEnd(t *testing.T) {
	const timeout, held = 100 * time.Millisecond, 3 * flowWindow
	for name, end := range map[string]func(b *member, cancel func()){
		"at their deadline":        func(*member, func()) {},
		"when the stream ends":     func(b *member, _ func()) { b.stop() },
		"when their caller leaves": func(_ *member, cancel func()) { cancel() },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw *network) {
				a, b := nw.startPair(t)
				b.setDecide(func(context.Context, []*Call, func(int, Answer)) {})
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				sent := a.forwardBatch(ctx, "flood", flowWindow, timeout)
				behind := a.forwardBatch(ctx, "flood", held, timeout)
				later := a.forwardBatch(ctx, "flood", 1, 2*timeout)
				synctest.Wait()
				f := a.findNode("b").forwarder
				end(b, cancel)
				sent.done.Wait()
				behind.done.Wait()
				later.done.Wait()
				if sent.unknown.Load() != flowWindow || behind.undecided.Load() != held {
					t.Errorf("%d sent calls are unknown and %d held ones undecided, want %d and %d",
						sent.unknown.Load(), behind.undecided.Load(), flowWindow, held)
				}
				if wasSent := later.unknown.Load() == 1; wasSent != (name == "at their deadline") {
					t.Errorf("the call with a later deadline was sent: %v", wasSent)
				}
				f.mu.Lock()
				defer f.mu.Unlock()
				if len(f.flows.byKey) > 0 || f.flows.held > 0 {
					t.Errorf("%d flows and %d held calls are left", len(f.flows.byKey), f.flows.held)
				}
			})
		})
	}
}

func TestHeldCallsAreLimited(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, _ := nw.startPair(t)
		const excess = 10
		flood := a.forwardBatch(t.Context(), "flood", flowWindow+maxHeldCalls+excess, testwait.Deadline)
		if got := flood.undecided.Load(); got != excess {
			t.Errorf("%d calls were rejected at once, want %d", got, excess)
		}
	})
}
