package rpc

import (
	"testing"
	"time"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/overten/sluice/internal/testkit/testfill"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/api"
)

// anyDecision is the result of a check with any numbers.
func anyDecision(t *rapid.T) *decide.Result {
	ms := func(name string) time.Duration {
		return time.Duration(rapid.Uint32().Draw(t, name)) * time.Millisecond
	}
	d := limiter.Decision{
		Allowed: rapid.Bool().Draw(t, "allowed"), Reason: limiter.Reason(rapid.IntRange(0, 7).Draw(t, "reason")),
		Exactness: limiter.Exactness(rapid.IntRange(0, 3).Draw(t, "exactness")), Limit: rapid.Uint32().Draw(t, "limit"),
		Remaining: rapid.Uint32().Draw(t, "remaining"), Reset: ms("reset"), RetryAfter: ms("retry"),
	}
	windows := make([]limiter.WindowState, rapid.SampledFrom([]int{0, 0, 1, 4}).Draw(t, "windows"))
	for i := range windows {
		windows[i] = limiter.WindowState{
			Limit: rapid.Uint32().Draw(t, "limit"), Per: ms("per"), Used: rapid.Uint32().Draw(t, "used"),
			Remaining: rapid.Uint32().Draw(t, "remaining"), Reset: ms("reset"), RetryAfter: ms("retry"),
		}
	}
	return &decide.Result{Decision: d, Windows: windows, ResetUnix: rapid.Int64Min(0).Draw(t, "reset_unix")}
}

// A result that has all its fields gives a Decision that has all of its own, by package api and by hand.
func TestEveryFieldOfADecisionIsEncoded(t *testing.T) {
	var r decide.Result
	testfill.All(&r)
	m := &r.Meters[0]
	r.Windows[0].Per, r.WouldDeny.Meters[0].Name = limiter.CalendarMonth, "search"
	m.Name, m.Allowed, m.Reason, m.RetryAfter, r.Allowed = "tokens", false, r.Reason, r.RetryAfter, false
	if got := new(sluicev1.Decision); proto.Unmarshal(appendDecision(nil, &r), got) != nil || !proto.Equal(got, api.Decision(&r)) || got.GetDeniedBy() != "tokens" {
		t.Fatalf("a denial by hand is %v, want %v", got, api.Decision(&r))
	}
	r.Allowed, r.Reason = true, limiter.ReasonRateLimited
	got, want := new(sluicev1.Decision), api.Decision(&r)
	if err := proto.Unmarshal(appendDecision(nil, &r), got); err != nil || !proto.Equal(got, want) {
		t.Fatalf("by hand it is %v, %v, want %v", got, err, want)
	}
	for _, m := range []proto.Message{want, want.GetWindows()[0], want.GetMeters()["tokens"], want.GetWouldDeny()} {
		fields := m.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			if !m.ProtoReflect().Has(fields.Get(i)) {
				t.Errorf("%s is never set", fields.Get(i).FullName())
			}
		}
	}
}

// What is written by hand is what protobuf reads, and as short as what it writes.
func TestAnswersAreProtobuf(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := anyDecision(t)
		want := &sluicev1.CheckResponse{Decision: api.Decision(r)}
		b := appendMessage(nil, 1, func(b []byte) []byte { return appendDecision(b, r) })
		got := new(sluicev1.CheckResponse)
		if err := proto.Unmarshal(b, got); err != nil || !proto.Equal(got, want) || len(b) != proto.Size(want) {
			t.Fatalf("%x reads as %v, %v, want %v in %d bytes", b, got, err, want, proto.Size(want))
		}
	})
}

// So is a batch.
func TestBatchAnswersAreProtobuf(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 40).Draw(t, "results")
		want := &sluicev1.CheckStreamResponse{Sequence: rapid.Uint64().Draw(t, "sequence")}
		a := newBatchAnswer(2, appendUint64(nil, 1, want.Sequence), n, nil)
		var results []decide.Result
		for i := range n {
			r := anyDecision(t)
			result := &sluicev1.CheckResult{Result: &sluicev1.CheckResult_Decision{Decision: api.Decision(r)}}
			if rapid.IntRange(0, 5).Draw(t, "kind") == 0 {
				r = &decide.Result{Err: rpcerror.Field{List: "checks", Index: i, Name: "key"}.Invalid("is required")}
				result = &sluicev1.CheckResult{Result: &sluicev1.CheckResult_Error{Error: status.Convert(r.Err).Proto()}}
			}
			results, want.Results = append(results, *r), append(want.Results, result)
		}
		a.add(results)
		b := a.buffer().ReadOnlyData()
		got := new(sluicev1.CheckStreamResponse)
		if err := proto.Unmarshal(b, got); err != nil || !proto.Equal(got, want) || len(b) != proto.Size(want) {
			t.Fatalf("%x reads as %v, %v, want %v in %d bytes", b, got, err, want, proto.Size(want))
		}
	})
}

// If the decisions of a batch may no longer be returned, each of its checks gets an error.
func TestBatchAnswerFailsWhole(t *testing.T) {
	a := newBatchAnswer(2, appendUint64(nil, 1, 7), 3, nil)
	a.repeat(failedResult(rpcerror.Unavailable("the node was paused")), 3)
	got := new(sluicev1.CheckStreamResponse)
	if err := proto.Unmarshal(a.buffer().ReadOnlyData(), got); err != nil || got.Sequence != 7 || len(got.Results) != 3 {
		t.Fatalf("%v, %v", got, err)
	}
	for _, r := range got.Results {
		notNow.check(t, status.FromProto(r.GetError()).Err())
	}
}

func TestBufferPool(t *testing.T) {
	var pool bufferPool
	for _, n := range []int{0, 1, 2, 3, 1000, 1024, 1025, 1 << 20} {
		for range 3 {
			b := pool.Get(n)
			if len(*b) != n {
				t.Fatalf("Get(%d) has %d bytes", n, len(*b))
			}
			for i := range *b {
				(*b)[i] = 0xff
			}
			pool.Put(b)
		}
	}
	odd := make([]byte, 0, 1000) // as append makes them
	pool.Put(&odd)
	if b := pool.Get(512); cap(*b) < 512 {
		t.Errorf("a buffer of %d bytes for 512", cap(*b))
	}
	pool.Put(new([]byte))
}
