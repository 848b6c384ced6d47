package rpc

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/admission/admissiontest"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// serveBusy serves a stream on a node that is overloaded until release is called.
func serveBusy(t *testing.T, s *batchStream, occupy func(*admissiontest.Node) func()) (r *rig, of *service, release func(), ended <-chan error) {
	c, r := newConfig(t, small, limiter.Config{MaxKeys: 1000})
	of = newService(decide.New(c))
	release = occupy(r.cpu)
	over := make(chan error, 1)
	ctx, cancel := context.WithCancel(s.ctx)
	s.ctx = ctx
	go func() {
		defer cancel()
		over <- checkStream(of, s)
	}()
	return r, of, release, over
}

// unused reports an error if a queue still has work.
func (s *service) unused(t *testing.T) {
	t.Helper()
	if n := s.admission.Queued(); n > 0 {
		t.Errorf("%d batches are still queued", n)
	}
}

// A busy node once left batches unread, and took them for new when it read them.
func TestABusyNodeReadsStreamsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		s := &batchStream{ctx: ctx}
		for i, timeout := range []uint32{600_000, 1_000, 600_000, 1_000, 600_000} {
			s.batches = append(s.batches, wire(t, &sluicev1.CheckStreamRequest{
				Sequence: uint64(i), TimeoutMs: timeout, Checks: []*sluicev1.CheckRequest{{Key: "k"}, {Key: "k"}},
			}))
		}
		r, of, release, ended := serveBusy(t, s, (*admissiontest.Node).Overload)
		sequences := func() (all []uint64) {
			for _, answer := range s.sent {
				all = append(all, answer.GetSequence())
			}
			return all
		}

		synctest.Wait()
		if s.received != 5 || !slices.Equal(sequences(), []uint64{1, 3}) {
			t.Errorf("%d batches were read, and %v answered, want those with too little time", s.received, sequences())
		}
		for _, answer := range s.sent {
			if len(answer.GetResults()) != 2 {
				t.Errorf("%d results, want 2", len(answer.GetResults()))
			}
			for _, result := range answer.GetResults() {
				notNow.check(t, status.ErrorProto(result.GetError()))
			}
		}
		if n, refusals := r.table.Keys(), of.decider.Metrics.Refusals(metrics.CheckStream); n != 0 || refusals != 2 {
			t.Errorf("%d keys are in the table, and %d refusals counted", n, refusals)
		}

		release()
		synctest.Wait()
		if !slices.Equal(sequences(), []uint64{1, 3, 0, 2, 4}) {
			t.Errorf("the answers are %v, want the others in their order", sequences())
		}
		var remaining []uint32
		for _, answer := range s.sent[2:] {
			for _, result := range answer.GetResults() {
				remaining = append(remaining, result.GetDecision().GetRemaining())
			}
		}
		if !slices.Equal(remaining, []uint32{2, 1, 0, 0, 0, 0}) {
			t.Errorf("of the limit %v remained", remaining)
		}
		of.unused(t)
		cancel()
		if err := <-ended; status.Code(err) != codes.Canceled {
			t.Errorf("the stream ended with %v", err)
		}
	})
}

// What is read ahead is bounded, and forgotten when the stream ends.
func TestABusyNodeReadsABoundedNumberOfChecks(t *testing.T) {
	for name, end := range map[string]func(of *service, cancel func()){
		"cancelled": func(_ *service, cancel func()) { cancel() },
		"shutdown":  func(of *service, _ func()) { of.drain() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				s := &batchStream{ctx: ctx, batches: batchesOf(t, 2*maxUnanswered, 1000)}
				r, of, release, ended := serveBusy(t, s, (*admissiontest.Node).Stall)
				synctest.Wait()
				if s.received != maxUnanswered {
					t.Errorf("%d batches were read, want %d", s.received, maxUnanswered)
				}
				end(of, cancel)
				synctest.Wait()
				release()
				<-ended
				synctest.Wait()
				if n := r.table.Keys(); n > 1 || len(s.sent) > 1 {
					t.Errorf("%d batches were answered", len(s.sent))
				}
				of.unused(t)
			})
		})
	}
}

// A batch that is wrong as a whole ends the stream, and none behind it is decided, though the node has read them.
func TestAWrongBatchEndsAStreamThatIsReadAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one := func(key string, timeout uint32) []byte {
			return wire(t, &sluicev1.CheckStreamRequest{TimeoutMs: timeout, Checks: []*sluicev1.CheckRequest{{Key: key}}})
		}
		s := &batchStream{ctx: t.Context(), batches: [][]byte{one("first", 600_000), one("second", 600_001), one("third", 600_000)}}
		r, of, release, ended := serveBusy(t, s, (*admissiontest.Node).Stall)
		synctest.Wait()
		if s.received != 3 {
			t.Errorf("%d batches were read, want 3", s.received)
		}
		release()
		tooLarge("/timeout_ms", "timeout_ms").check(t, <-ended)
		synctest.Wait()
		if n := r.table.Keys(); n != 1 || len(s.sent) != 1 {
			t.Errorf("%d keys were counted, %d batches answered, want the first", n, len(s.sent))
		}
		of.unused(t)
	})
}
