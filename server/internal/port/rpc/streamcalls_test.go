package rpc

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/metrics"
)

// A callStream is the client's side of a stream of calls.
type callStream struct {
	t *testing.T
	grpc.BidiStreamingClient[sluicev1.CheckStreamRequest, sluicev1.CheckStreamResponse]
}

func (r *rig) openCalls(t *testing.T) callStream {
	t.Helper()
	stream, err := r.CheckStream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return callStream{t, stream}
}

func (s callStream) send(calls ...*sluicev1.StreamCall) {
	s.t.Helper()
	if err := s.Send(&sluicev1.CheckStreamRequest{Sequence: 1, Calls: calls}); err != nil {
		s.t.Fatal(err)
	}
}

// results waits for exactly n results, and returns them by ID.
func (s callStream) results(n int) map[uint64]*sluicev1.StreamCallResult {
	s.t.Helper()
	all := map[uint64]*sluicev1.StreamCallResult{}
	for len(all) < n {
		response, err := s.Recv()
		if err != nil || response.GetSequence() != 0 {
			s.t.Fatalf("after %d of %d results: %v, %v", len(all), n, response, err)
		}
		for _, result := range response.GetCallResults() {
			all[result.GetId()] = result
		}
	}
	if len(all) != n {
		s.t.Fatalf("got %d results, want %d", len(all), n)
	}
	return all
}

func (s callStream) call(c *sluicev1.StreamCall) *sluicev1.StreamCallResult {
	s.t.Helper()
	s.send(c)
	return s.results(1)[c.GetId()]
}

func acquireCall(id uint64, key string) *sluicev1.StreamCall {
	run := &sluicev1.AcquireRequest{Key: key, RunId: fmt.Sprint("run-", id), TtlMs: 30_000, Attempt: id}
	return &sluicev1.StreamCall{Id: id, Request: &sluicev1.StreamCall_Acquire{Acquire: run}}
}

func releaseCall(id uint64, leaseID string) *sluicev1.StreamCall {
	release := &sluicev1.ReleaseRequest{LeaseId: leaseID}
	return &sluicev1.StreamCall{Id: id, Request: &sluicev1.StreamCall_Release{Release: release}}
}

func cancelCall(id uint64) *sluicev1.StreamCall {
	return &sluicev1.StreamCall{Id: id, Request: &sluicev1.StreamCall_Cancel{Cancel: true}}
}

// errorOf returns the error in a result without its RequestInfo, and the request ID in that.
func errorOf(result *sluicev1.StreamCallResult) (requestID string, err error) {
	st := proto.CloneOf(result.GetError())
	var info errdetails.RequestInfo
	if last := len(st.GetDetails()) - 1; last >= 0 && st.GetDetails()[last].UnmarshalTo(&info) == nil {
		st.Details = st.GetDetails()[:last]
	}
	return info.GetRequestId(), status.ErrorProto(st)
}

// sharedField returns the field number of a method in a StreamCall, or 0.
func sharedField(method string) protowire.Number {
	for field, m := range sharedMethods {
		if m.name.String() == method {
			return field
		}
	}
	return 0
}

// encodedCall returns a StreamCall with a request that need not be valid.
func encodedCall(id uint64, method string, request []byte) *sluicev1.StreamCall {
	c := &sluicev1.StreamCall{Id: id}
	tag := protowire.AppendTag(nil, sharedField(method), protowire.BytesType)
	c.ProtoReflect().SetUnknown(protowire.AppendBytes(tag, request))
	return c
}

func TestCallsInAStreamGetTheResponsesOfUnaryCalls(t *testing.T) {
	alone, shared := serve(t, small), serve(t, small)
	stream := shared.openCalls(t)
	call := func(method string, request, want proto.Message) {
		t.Helper()
		b, err := alone.send(t, method, wire(t, request))
		if err != nil || proto.Unmarshal(b, want) != nil {
			t.Fatalf("%s: %x, %v", method, b, err)
		}
		result := stream.call(encodedCall(7, method, wire(t, request))).ProtoReflect()
		got := result.Get(result.Descriptor().Fields().ByNumber(sharedField(method))).Message()
		if !got.IsValid() || !proto.Equal(got.Interface(), want) {
			t.Errorf("%s: got %v, want %v", method, result, want)
		}
	}
	for range 3 { // the last one is denied
		checks := []*sluicev1.CheckRequest{{Key: "a", Explain: true}, {Key: "b", Tier: "two", Cost: proto.Uint32(2)}}
		call("CheckAll", &sluicev1.CheckAllRequest{Checks: checks}, new(sluicev1.CheckAllResponse))
	}
	run := func(key string) *sluicev1.AcquireRequest {
		return &sluicev1.AcquireRequest{Key: key, RunId: "r", TtlMs: 30_000, Attempt: 9, RequestCost: proto.Uint32(2)}
	}
	var lease sluicev1.AcquireResponse
	call("Acquire", run("c"), &lease)
	runs := []*sluicev1.AcquireRequest{run("d"), run("e")}
	call("AcquireAll", &sluicev1.AcquireAllRequest{Runs: runs}, new(sluicev1.AcquireAllResponse))
	for range 2 {
		release := &sluicev1.ReleaseRequest{LeaseId: lease.GetLeaseId(), Cost: proto.Uint32(1)}
		call("Release", release, new(sluicev1.ReleaseResponse))
	}
}

func TestBadInputFailsOnlyItsOwnCall(t *testing.T) {
	r := serve(t, small)
	stream := r.openCalls(t)
	type badCall struct {
		call *sluicev1.StreamCall
		want fault
	}
	tooPatient := acquireCall(1, "k")
	tooPatient.TimeoutMs = maxStreamTimeout + 1
	calls := map[string]badCall{
		"no request": {&sluicev1.StreamCall{Id: 1}, missing("/request", "request")},
		"timeout_ms": {tooPatient, tooLarge("/timeout_ms", "timeout_ms")},
	}
	for _, in := range badInputs(t) {
		if sharedField(in.method) != 0 {
			calls[in.method+" "+in.name] = badCall{encodedCall(1, in.method, in.bytes), in.want}
		}
	}
	peek := &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{{Key: "k", Cost: proto.Uint32(0)}}}
	for name, bad := range calls {
		stream.send(bad.call, encodedCall(2, "CheckAll", wire(t, peek)))
		results := stream.results(2)
		t.Run(name, func(t *testing.T) {
			_, err := errorOf(results[1])
			bad.want.check(t, err)
			if !results[2].GetCheckAll().GetAllowed() {
				t.Errorf("the other call got %v", results[2])
			}
		})
	}
	r.untouched(t)
}

func TestABadBatchOfCallsEndsItsStream(t *testing.T) {
	r := serve(t, small)
	call := wire(t, &sluicev1.CheckStreamRequest{Calls: []*sluicev1.StreamCall{acquireCall(1, "k")}})
	check := wire(t, &sluicev1.CheckStreamRequest{Checks: []*sluicev1.CheckRequest{{Key: "k"}}})
	for name, in := range map[string]badInput{
		"checks first": {bytes: slices.Concat(check, call), want: missing("/calls", "calls")},
		"calls first":  {bytes: slices.Concat(call, check), want: missing("/calls", "calls")},
		"too many":     {bytes: slices.Repeat(call, maxCallsPerBatch+1), want: tooLarge("/calls", "calls")},
		"request ID not UTF-8": {
			bytes: append(slices.Clone(call), "\x2a\x03\x1a\x01\xff"...),
			want:  missing("/calls/1/request_id", "calls[1].request_id"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := r.send(t, "CheckStream", in.bytes)
			in.want.check(t, err)
			r.untouched(t)
		})
	}
}

func TestAFailedCallIsLoggedUnderItsOwnRequestID(t *testing.T) {
	r := serve(t, small)
	stream := r.openCalls(t)
	for sent, kept := range map[string]bool{"req-1": true, "": false, "for-sk_live_0123456789abcdef": false} {
		call := acquireCall(1, "sk_live_0123456789abcdef")
		call.RequestId, call.GetAcquire().TtlMs = sent, 1
		id, err := errorOf(stream.call(call))
		if err == nil || id == "" || (id == sent) != kept {
			t.Fatalf("a call with the ID %q got %v with the ID %q", sent, err, id)
		}
		if lines := r.log.Lines(id); len(lines) != 1 || !strings.Contains(lines[0], "Acquire") {
			t.Errorf("the log has %q for %q", lines, id)
		}
	}
}

func TestACallIsNotPartOfItsStreamsTrace(t *testing.T) {
	c, r := newConfig(t, small, limiter.Config{MaxKeys: 1000})
	span := new(oneSpan)
	c.Tracer = span
	r.serve(t, c)
	if result := r.openCalls(t).call(acquireCall(1, "k")); !result.GetAcquire().GetGranted() || len(span.ended) > 0 {
		t.Errorf("got %v, and %d spans", result, len(span.ended))
	}
}

// slowRuns is a cluster in which runs of the task "slow" are decided only when proceed is closed.
type slowRuns struct {
	cluster.Alone
	proceed chan struct{}
}

func (s slowRuns) Ask(ctx context.Context, calls []*peer.Call) []peer.Answer {
	if calls[0].TaskID == "slow" {
		select {
		case <-s.proceed:
			return s.Alone.Ask(ctx, calls)
		case <-ctx.Done():
		case <-time.After(calls[0].Deadline.Sub(s.Clock())):
		}
		return undecided{}.Ask(ctx, calls)
	}
	return s.Alone.Ask(ctx, calls)
}

func slowCall(id uint64, timeout time.Duration) *sluicev1.StreamCall {
	c := acquireCall(id, fmt.Sprint("key-", id))
	c.TimeoutMs, c.GetAcquire().TaskId = uint32(timeout.Milliseconds()), "slow"
	return c
}

// withSlowRuns runs a test in a bubble. Closing proceed lets the calls of slowCall be decided.
func withSlowRuns(t *testing.T, test func(t *testing.T, r *rig, proceed chan struct{})) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newConfig(t, small, limiter.Config{MaxKeys: 10_000})
		slow := slowRuns{cluster.Alone{Table: r.table, Clock: func() limiter.Instant { return 0 }}, make(chan struct{})}
		c.Cluster, r.network = slow, new(memnet.Network)
		r.serve(t, c)
		test(t, r, slow.proceed)
	})
}

func TestASlowCallDelaysNoOtherAndHasItsOwnDeadline(t *testing.T) {
	withSlowRuns(t, func(t *testing.T, r *rig, proceed chan struct{}) {
		stream, begun := r.openCalls(t), time.Now()
		wantNext := func(id uint64, after time.Duration, granted bool) {
			t.Helper()
			result := stream.results(1)[id]
			if result == nil || result.GetAcquire().GetGranted() != granted || time.Since(begun) != after {
				t.Fatalf("call %d got %v after %v, want it after %v", id, result, time.Since(begun), after)
			}
		}
		stream.send(slowCall(1, time.Minute), slowCall(2, 100*time.Millisecond), acquireCall(3, "a"))
		wantNext(3, resultDelay, true)
		stream.send(acquireCall(4, "b"))
		wantNext(4, resultDelay, true)
		wantNext(2, 95*time.Millisecond+resultDelay, false)
		close(proceed)
		wantNext(1, 95*time.Millisecond+resultDelay, true)
	})
}

func TestTheCallsOfABatchShareAResponse(t *testing.T) {
	withSlowRuns(t, func(t *testing.T, r *rig, _ chan struct{}) {
		stream, begun := r.openCalls(t), time.Now()
		stream.send(acquireCall(1, "a"), acquireCall(2, "b"), acquireCall(3, "c"))
		if response, err := stream.Recv(); len(response.GetCallResults()) != 3 || time.Since(begun) != 0 {
			t.Errorf("got %v, %v after %v", response, err, time.Since(begun))
		}
	})
}

func TestACanceledCallTakesNothing(t *testing.T) {
	withSlowRuns(t, func(t *testing.T, r *rig, proceed chan struct{}) {
		stream := r.openCalls(t)
		stream.send(slowCall(1, time.Minute), slowCall(2, time.Minute))
		synctest.Wait()
		stream.send(cancelCall(1), cancelCall(99))
		if result := stream.results(1)[1]; result.GetError() == nil {
			t.Errorf("the canceled call got %v", result)
		}
		close(proceed)
		if result := stream.results(1)[2]; !result.GetAcquire().GetGranted() {
			t.Errorf("the other call got %v", result)
		}
		if result := stream.call(acquireCall(3, "key-1")); !result.GetAcquire().GetGranted() {
			t.Errorf("the key's only slot is taken: %v", result)
		}
	})
}

func TestACallThatIsCanceledInItsOwnBatchSaysSo(t *testing.T) {
	r := serve(t, small)
	stream := r.openCalls(t)
	stream.send(acquireCall(1, "k"), cancelCall(1))
	if result := stream.results(1)[1]; !strings.Contains(result.GetError().GetMessage(), "canceled") {
		t.Errorf("got %v", result)
	}
	r.untouched(t)
}

func TestAConnectionHasALimitedNumberOfCalls(t *testing.T) {
	withSlowRuns(t, func(t *testing.T, r *rig, proceed chan struct{}) {
		first, second := r.openCalls(t), r.openCalls(t)
		for id := range uint64(maxSharedCalls) {
			first.send(slowCall(id, time.Minute))
		}
		time.Sleep(time.Second)
		if result := second.call(acquireCall(1, "k")); codes.Code(result.GetError().GetCode()) != codes.ResourceExhausted {
			t.Errorf("a call beyond the limit got %v", result)
		}
		close(proceed)
		first.results(maxSharedCalls)
		synctest.Wait()
		if result := second.call(acquireCall(2, "k")); !result.GetAcquire().GetGranted() {
			t.Errorf("a call after the others have finished got %v", result)
		}
	})
}

func TestAShutdownWaitsForTheCallsInAStream(t *testing.T) {
	withSlowRuns(t, func(t *testing.T, r *rig, proceed chan struct{}) {
		stream := r.openCalls(t)
		stream.send(slowCall(1, time.Minute))
		synctest.Wait()
		time.AfterFunc(time.Second, func() { close(proceed) })
		r.shutdownTakes(t, time.Second)
		if result := stream.results(1)[1]; !result.GetAcquire().GetGranted() {
			t.Errorf("got %v", result)
		}
	})
}

func TestAnOverloadedNodeRejectsTheCallsOfABatchExceptReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := serveInMemory(t, small)
		stream := r.openCalls(t)
		lease := stream.call(acquireCall(1, "k")).GetAcquire().GetLeaseId()
		defer r.cpu.Overload()()
		acquisition := acquireCall(2, "other")
		check := encodedCall(3, "CheckAll", wire(t, &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{{Key: "other"}}}))
		acquisition.TimeoutMs, check.TimeoutMs = 100, 100
		stream.send(acquisition, check, releaseCall(4, lease))
		results := stream.results(3)
		for id, method := range map[uint64]metrics.Method{2: metrics.Acquire, 3: metrics.CheckAll} {
			if !rpcerror.IsOverloaded(status.ErrorProto(results[id].GetError())) {
				t.Errorf("%v got %v, want a rejection", method, results[id])
			}
			if n := r.server.service.decider.Metrics.Refusals(method); n != 1 {
				t.Errorf("%d rejections of %v are counted, want 1", n, method)
			}
		}
		if !results[4].GetRelease().GetReleased() {
			t.Errorf("the release got %v", results[4])
		}
	})
}

// FuzzStreamCalls compares what is parsed by hand with what protobuf parses.
func FuzzStreamCalls(f *testing.F) {
	withID := slowCall(300, time.Minute)
	withID.RequestId = "req-1"
	seed := []*sluicev1.StreamCall{withID, releaseCall(1, "lease"), cancelCall(2), {}}
	f.Add(wire(f, &sluicev1.CheckStreamRequest{Calls: seed}))
	f.Fuzz(func(t *testing.T, b []byte) {
		calls, err := parseCalls(b)
		var want sluicev1.CheckStreamRequest
		if proto.Unmarshal(b, &want) != nil || len(want.GetChecks()) > 0 || len(want.GetCalls()) > maxCallsPerBatch {
			return
		}
		if err != nil || len(calls) != len(want.GetCalls()) {
			t.Fatalf("got %d calls and %v, protobuf has %v", len(calls), err, &want)
		}
		for i, w := range want.GetCalls() {
			var field protowire.Number
			if set := w.ProtoReflect().WhichOneof(w.ProtoReflect().Descriptor().Oneofs().Get(0)); set != nil {
				field = set.Number()
			}
			if field == cancelField && !w.GetCancel() {
				field = 0
			}
			c := calls[i]
			if c.id != w.GetId() || c.timeoutMs != w.GetTimeoutMs() || c.requestID != w.GetRequestId() || c.field != field {
				t.Errorf("got %+v, protobuf has %v", c, w)
			}
		}
	})
}
