package client

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// protobuf reads the same request, and would need as many bytes for it.
func TestStreamRequestIsProtobuf(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &streamRequest{sequence: rapid.Uint64().Draw(t, "sequence"), timeoutMs: rapid.Uint32().Draw(t, "timeout")}
		want := &sluicev1.CheckStreamRequest{Sequence: m.sequence, TimeoutMs: m.timeoutMs, SkipLookupWait: true}
		for range rapid.IntRange(0, 50).Draw(t, "checks") {
			r := CheckRequest{Key: rapid.String().Draw(t, "key"), Tier: rapid.String().Draw(t, "tier"), Explain: rapid.Bool().Draw(t, "explain")}
			r.Quota = rapid.SampledFrom([]string{"", "requests=1", "requests=150000,tokens=1000000000"}).Draw(t, "quota")
			r.CustomersOnly = rapid.Bool().Draw(t, "customers only")
			if rapid.Bool().Draw(t, "costed") {
				r.Cost = new(rapid.Uint32().Draw(t, "cost"))
			}
			r.Meters = MetersOf(rapid.MapOf(rapid.StringMatching(`[a-z][a-z0-9-]{0,31}`), rapid.Uint32()).Draw(t, "meters"))
			r.Organization = rapid.String().Draw(t, "organization")
			id := rapid.String().Draw(t, "request id")
			key := idempotencyKeyFor(&r)
			m.checks = append(m.checks, streamCheck{r, id, key})
			want.Checks = append(want.Checks, r.proto(key))
			want.Checks[len(want.Checks)-1].RequestId = id
		}
		for range rapid.IntRange(0, 5).Draw(t, "calls") {
			call, message := drawCall(t)
			m.calls, want.Calls = append(m.calls, call), append(want.Calls, message)
		}
		data, err := streamCodec{}.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		b := data.Materialize()
		data.Free()
		got := new(sluicev1.CheckStreamRequest)
		if err := proto.Unmarshal(b, got); err != nil || !proto.Equal(got, want) || len(b) != proto.Size(want) || len(b) > m.maxSize() {
			t.Fatalf("%x reads as %v, %v, want %v in %d bytes of %d", b, got, err, want, proto.Size(want), m.maxSize())
		}
	})
}

// drawCall returns a call, and what protobuf must read of it.
func drawCall(t *rapid.T) (streamCall, *sluicev1.StreamCall) {
	id, text := rapid.Uint64Min(1).Draw(t, "id"), rapid.StringN(0, 300, -1).Draw(t, "text")
	want := &sluicev1.StreamCall{Id: id, TimeoutMs: rapid.Uint32Min(1).Draw(t, "timeout")}
	want.RequestId = rapid.String().Draw(t, "request id")
	var req any
	switch run := (&sluicev1.AcquireRequest{Key: text}); rapid.IntRange(0, 4).Draw(t, "method") {
	case 0:
		return streamCall{id: id}, &sluicev1.StreamCall{Id: id, Request: &sluicev1.StreamCall_Cancel{Cancel: true}}
	case 1:
		r := &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{{Key: text}}}
		req, want.Request = r, &sluicev1.StreamCall_CheckAll{CheckAll: r}
	case 2:
		req, want.Request = run, &sluicev1.StreamCall_Acquire{Acquire: run}
	case 3:
		r := &sluicev1.AcquireAllRequest{Runs: []*sluicev1.AcquireRequest{run}}
		req, want.Request = r, &sluicev1.StreamCall_AcquireAll{AcquireAll: r}
	default:
		r := &sluicev1.ReleaseRequest{LeaseId: text}
		req, want.Request = r, &sluicev1.StreamCall_Release{Release: r}
	}
	return streamCall{id, time.Duration(want.GetTimeoutMs()) * time.Millisecond, encodeCall(req, want.GetRequestId())}, want
}

func TestCheckWithoutMetersAllocatesNothing(t *testing.T) {
	answer, err := proto.Marshal(&sluicev1.Decision{Allowed: true, Limit: 600, Remaining: 599, Exactness: sluicev1.Exactness_EXACTNESS_EXACT})
	if err != nil {
		t.Fatal(err)
	}
	check, b, cache := streamCheck{Key: "k", Organization: "acme", Limits: PerMinute(600).Runs(1)}, make([]byte, 0, 100), newDenials()
	allocs := testing.AllocsPerRun(10, func() {
		var r streamResult
		d := &r.decision
		check.idempotencyKey = idempotencyKeyFor(&check.CheckRequest)
		if check.validate() != nil || len(check.append(b)) != check.size() || !r.parseDecision(answer) {
			t.Errorf("%v is not sent or not read", check)
		}
		cache.noteDecision(&check.CheckRequest, d, time.Now())
	})
	if allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}

// decisionWithWindows returns an encoded decision about a tier with the first n of a rate and a quota.
func decisionWithWindows(tb testing.TB, n int) []byte {
	windows := []*sluicev1.WindowState{
		{Limit: 600, PerMs: 60_000, Used: 1, Remaining: 599, ResetAfterMs: 60_000},
		{Limit: 90_000, PerMs: 2_678_400_000, Used: 700, Remaining: 89_300, Calendar: sluicev1.Calendar_CALENDAR_MONTH, EndsUnix: 1_801_440_000},
	}
	b, err := proto.Marshal(&sluicev1.Decision{
		Allowed: true, Limit: 600, Remaining: 599, ResetAfterMs: 60_000, Exactness: sluicev1.Exactness_EXACTNESS_EXACT, Windows: windows[:n],
	})
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

func TestTwoWindowsTakeOneAllocation(t *testing.T) {
	answer := decisionWithWindows(t, 2)
	allocs := testing.AllocsPerRun(10, func() {
		var r streamResult
		if !r.parseDecision(answer) || len(r.decision.Windows) != 2 {
			t.Errorf("read %+v", r.decision)
		}
		r.decision.extendWaits()
	})
	if allocs != 1 {
		t.Errorf("%v allocations", allocs)
	}
}

func BenchmarkReadDecision(b *testing.B) {
	for n := range 3 {
		b.Run(fmt.Sprint("windows=", n), func(b *testing.B) {
			answer := decisionWithWindows(b, n)
			b.ReportAllocs()
			for b.Loop() {
				var r streamResult
				r.parseDecision(answer)
				r.decision.extendWaits()
			}
		})
	}
}

// FuzzStreamResponse compares what is read by hand with what protobuf reads. Both must refuse the same bytes.
func FuzzStreamResponse(f *testing.F) {
	st, err := status.New(codes.Unavailable, "/checks/3/key: no").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(time.Second)})
	if err != nil {
		f.Fatal(err)
	}
	retry := uint32(300)
	dryRun := &sluicev1.Decision{Allowed: true, Shadow: new(true), WouldDeny: &sluicev1.WouldDeny{
		Reason: sluicev1.Reason_REASON_RATE_LIMITED, Subject: sluicev1.Subject_SUBJECT_KEY, Meters: map[string]*sluicev1.MeterState{"tokens": {Limit: 9}},
	}}
	for _, m := range []*sluicev1.CheckStreamResponse{
		{Results: []*sluicev1.CheckResult{{Result: &sluicev1.CheckResult_Decision{Decision: dryRun}}}},
		{},
		{Sequence: 1 << 60, Results: []*sluicev1.CheckResult{
			{Result: &sluicev1.CheckResult_Decision{Decision: &sluicev1.Decision{
				Allowed: true, Limit: 600, Remaining: 599, ResetUnix: 1_700_000_000, ResetAfterMs: 60_000, Exactness: sluicev1.Exactness_EXACTNESS_EXACT,
			}}},
			{Result: &sluicev1.CheckResult_Decision{Decision: &sluicev1.Decision{
				Limit: 1, ResetAfterMs: 300, RetryAfterMs: &retry, Reason: sluicev1.Reason_REASON_RATE_LIMITED, Exactness: sluicev1.Exactness_EXACTNESS_RECOVERING,
				Windows:  []*sluicev1.WindowState{{Limit: 1, PerMs: 1000, Used: 1, ResetAfterMs: 300, RetryAfterMs: &retry}},
				DeniedBy: "tokens", Meters: map[string]*sluicev1.MeterState{"search": {}, "tokens": {
					Limit: 900, Remaining: 7, ResetUnix: 1_700_000_000, ResetAfterMs: 200, RetryAfterMs: &retry, Reserved: 800,
					Reason: sluicev1.Reason_REASON_RATE_LIMITED, Windows: []*sluicev1.WindowState{{Limit: 900, PerMs: 1000, Used: 893}},
				}},
			}}},
			{Result: &sluicev1.CheckResult_Decision{Decision: &sluicev1.Decision{
				ResetUnix: 1_801_440_000, CalendarReset: true, EarlyRetryAfterMs: &retry,
				Subject: sluicev1.Subject_SUBJECT_ORGANIZATION, DeniedCalendar: sluicev1.Calendar_CALENDAR_MONTH, FullRetryAfterMs: &retry,
				Windows: []*sluicev1.WindowState{
					{Calendar: sluicev1.Calendar_CALENDAR_MONTH, EndsUnix: 1_801_440_000},
					{Refill: &sluicev1.Refill{Units: 5, PerMs: 1000}, WarmUpMs: &retry},
					{Fixed: new(true), EndsUnix: 1_801_440_000, PeriodEnd: &sluicev1.PeriodEnd{Unix: 1_801_468_800, Offset: -28_800}},
				},
				Meters: map[string]*sluicev1.MeterState{"tokens": {ResetUnix: 1_800_057_600, CalendarReset: true, FullRetryAfterMs: &retry}},
			}}},
			{Result: &sluicev1.CheckResult_Error{Error: st.Proto()}},
			{},
		}},
		{CallResults: []*sluicev1.StreamCallResult{
			{Id: 2048, Result: &sluicev1.StreamCallResult_Acquire{Acquire: &sluicev1.AcquireResponse{LeaseId: "id"}}},
			{Id: 2049, Result: &sluicev1.StreamCallResult_Release{Release: &sluicev1.ReleaseResponse{}}},
			{Id: 2050, Result: &sluicev1.StreamCallResult_Error{Error: st.Proto()}},
			{},
		}},
	} {
		b, err := proto.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		want := new(sluicev1.CheckStreamResponse)
		wantErr := proto.Unmarshal(b, want)
		got := new(streamResponse)
		err := streamCodec{}.Unmarshal(mem.BufferSlice{mem.SliceBuffer(b)}, got)
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("error %v, protobuf has %v", err, wantErr)
		}
		if err != nil {
			return
		}
		canonical := len(b) == proto.Size(want)
		if got.sequence != want.GetSequence() || len(got.results) != len(want.GetResults()) {
			t.Fatalf("sequence %d and %d results, protobuf has %d and %d", got.sequence, len(got.results), want.GetSequence(), len(want.GetResults()))
		}
		for i, r := range want.GetCallResults() {
			c := got.calls[i]
			sameKind := (c.field == acquireField) == (r.GetAcquire() != nil) && (c.value == nil) == (r.GetResult() == nil)
			if c.id != r.GetId() || !sameKind {
				t.Errorf("call %d: %+v, protobuf has %v", i, c, r)
			}
		}
		for i, r := range want.GetResults() {
			if has, wants := got.results[i].err != nil, r.GetError().GetCode() != 0; has != wants {
				t.Errorf("result %d: error %v, protobuf has %v", i, got.results[i].err, r.GetError())
			}
			if d, want := got.results[i].decision, decisionFields(r.GetDecision()); !sameDecision(d, want, canonical) {
				t.Errorf("result %d: %+v, protobuf has %+v", i, d, want)
			}
		}
	})
}

// sameDecision compares two decisions. ResetAt is made of two fields, so it may differ if they come
// in separate parts of a message that protobuf merges. No node sends that: it is not canonical.
func sameDecision(a, b Decision, canonical bool) bool {
	if !canonical {
		a.ResetAt = b.ResetAt
		for name, m := range a.Meters {
			m.ResetAt = b.Meters[name].ResetAt
			a.Meters[name] = m
		}
	}
	return reflect.DeepEqual(a, b)
}
