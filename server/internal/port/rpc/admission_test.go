package rpc

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/metrics"
)

// What an overloaded node refuses takes no units, says when to try again, and is counted.
func TestAnOverloadedNodeRefusesBatchesUncounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := serveInMemory(t, small)
		checks := make([]*sluicev1.CheckRequest, 2000) // more than one frame of HTTP/2
		for i := range checks {
			checks[i] = &sluicev1.CheckRequest{Key: fmt.Sprint("key ", i%10)}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		stream, err := r.CheckStream(ctx)
		if err != nil {
			t.Fatal(err)
		}
		answer := func() []*sluicev1.CheckResult {
			t.Helper()
			if err := stream.Send(&sluicev1.CheckStreamRequest{Sequence: 7, TimeoutMs: 1000, Checks: checks}); err != nil {
				t.Fatal(err)
			}
			resp, err := stream.Recv()
			if err != nil || resp.GetSequence() != 7 || len(resp.GetResults()) != len(checks) {
				t.Fatalf("%d results to batch %d, %v", len(resp.GetResults()), resp.GetSequence(), err)
			}
			return resp.GetResults()
		}

		end := r.cpu.Overload()
		_, err = r.CheckBatch(ctx, &sluicev1.CheckBatchRequest{Checks: checks})
		notNow.check(t, err)
		for i, result := range answer() {
			if i < detailed {
				notNow.check(t, status.ErrorProto(result.GetError()))
			} else if code := codes.Code(result.GetError().GetCode()); code != codes.Unavailable {
				t.Errorf("result %d is %v", i, code)
			}
		}
		if n := r.table.Keys(); n != 0 {
			t.Errorf("refused checks left %d keys in the table", n)
		}
		for _, method := range []metrics.Method{metrics.CheckBatch, metrics.CheckStream} {
			if n := r.server.service.decider.Metrics.Refusals(method); n != 1 {
				t.Errorf("%d refusals of %v are counted, want 1", n, method)
			}
		}

		end()
		allowed := 0
		for _, result := range answer() {
			if result.GetDecision().GetAllowed() {
				allowed++
			}
		}
		if allowed != 30 {
			t.Errorf("%d checks are allowed when the overload is over, want all that the limits of 10 keys allow: 30", allowed)
		}
	})
}

// The log names a client whose batches are refused: while a node is overloaded that is mostly the one that sends too much.
func TestRefusedBatchesAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := serveInMemory(t, small)
		defer r.cpu.Overload()()
		refuse := func(want ...string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := r.CheckBatch(ctx, &sluicev1.CheckBatchRequest{Checks: []*sluicev1.CheckRequest{{Key: "secret-key"}}})
			notNow.check(t, err)
			lines := r.log.Lines("rejecting batches")
			if len(lines) != len(want) {
				t.Fatalf("the log has %q, want %q", lines, want)
			}
			for i, line := range lines {
				if !strings.Contains(line, "level=WARN") || !strings.Contains(line, "cause=long_queue call=CheckBatch client=127.0.0.1:") || !strings.Contains(line, want[i]) {
					t.Errorf("the log has %q, want %q", line, want[i])
				}
			}
		}
		refuse("more=0")
		refuse("more=0")
		r.clock.add(10 * time.Second)
		refuse("more=0", "more=1")
	})
}

// Protobuf allows fields in any order, and of two values the last counts.
func TestARefusedBatchHasItsSequenceWhereverThatStands(t *testing.T) {
	synctest.Test(t, testSequenceOfRefusedBatch)
}

func testSequenceOfRefusedBatch(t *testing.T) {
	r := serveInMemory(t, small)
	defer r.cpu.Overload()()
	stream := r.stream(t, t.Context())
	for _, checks := range []int{1, 3000} { // in one frame, and in several
		for _, first := range []uint64{0, 3} {
			req := &sluicev1.CheckStreamRequest{Sequence: first, TimeoutMs: 1000}
			for range checks {
				req.Checks = append(req.Checks, &sluicev1.CheckRequest{Key: "some key"})
			}
			req.ProtoReflect().SetUnknown(appendUint64(nil, 1, 700)) // these are written last
			sendBatch(t, stream, req)
			resp, err := stream.Recv()
			if err != nil || resp.GetSequence() != 700 || len(resp.GetResults()) != checks || resp.GetResults()[0].GetError() == nil {
				t.Fatalf("%d checks: %d results to batch %d, %v; want all refused, in batch 700", checks, len(resp.GetResults()), resp.GetSequence(), err)
			}
		}
	}
}
