package rpc

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

var metered = fmt.Sprintf(`
tiers:
  std: {windows: [{limit: 3}], concurrent: 1, meters: {tokens: [{limit: 100}, {limit: 500, per: 1h}], search: [{limit: 1, per: 10s}]}}
  trial: {windows: [{limit: 3}], concurrent: 1, meters: {search: unlimited, tokens: [{limit: 100}]}, shadow: true}
  plain: {windows: [{limit: 3}], concurrent: none, meters: {tokens: unlimited, search: unlimited}}
default_tier: std
organizations: {acme: {tier: std}}
keys:
  - {sha256: %s, status: suspended}
  - {sha256: %s, meters: {tokens: [{limit: 1000}]}}
call_limits: {meters: {images: {limit: 50}}}
`, policy.HashKey("suspended"), policy.HashKey("large"))

type units = map[string]uint32

// told returns the verdict of d, and what is left of the windows and of each meter.
func told(d *sluicev1.Decision) string {
	text := fmt.Sprintf("%v %d/%d", d.GetAllowed(), d.GetRemaining(), d.GetLimit())
	for _, name := range []string{"images", "search", "tokens"} {
		if m, ok := d.GetMeters()[name]; ok {
			text += fmt.Sprintf(" %s %d/%d", name, m.GetRemaining(), m.GetLimit())
		}
	}
	if !d.GetAllowed() {
		text += fmt.Sprintf(": %v by %q for %d ms", d.GetReason(), d.GetDeniedBy(), d.GetRetryAfterMs())
	}
	return text
}

// meteredChecks are decided in their order.
var meteredChecks = []struct {
	check *sluicev1.CheckRequest
	want  string
}{
	{&sluicev1.CheckRequest{Key: "a", Meters: units{"tokens": 60, "search": 1}}, "true 2/3 search 0/1 tokens 40/100"},
	{&sluicev1.CheckRequest{Key: "a", Meters: units{"tokens": 1, "search": 1}}, `false 2/3 search 0/1 tokens 40/100: REASON_RATE_LIMITED by "search" for 10000 ms`},
	{&sluicev1.CheckRequest{Key: "a", Meters: units{"tokens": 41, "search": 1}}, `false 2/3 search 0/1 tokens 40/100: REASON_RATE_LIMITED by "tokens" for 60000 ms`},
	{&sluicev1.CheckRequest{Key: "a", Meters: units{"tokens": 101, "search": 1}}, `false 2/3 search 0/1 tokens 40/100: REASON_COST_EXCEEDS_LIMIT by "tokens" for 0 ms`},
	{&sluicev1.CheckRequest{Key: "a", Cost: proto.Uint32(2)}, "true 0/3"},
	{&sluicev1.CheckRequest{Key: "a", Meters: units{"tokens": 1}}, `false 0/3 tokens 40/100: REASON_RATE_LIMITED by "requests" for 60000 ms`},
	{&sluicev1.CheckRequest{Key: "a", Cost: proto.Uint32(0), Meters: units{"tokens": 30}}, "true 0/3 tokens 10/100"},
	{&sluicev1.CheckRequest{Key: "suspended", Meters: units{"tokens": 1}}, `false 0/3 tokens 0/0: REASON_KEY_SUSPENDED by "" for 0 ms`},
	{&sluicev1.CheckRequest{Key: "large", Meters: units{"tokens": 600, "search": 0}}, "true 2/3 search 1/1 tokens 400/1000"},
	{&sluicev1.CheckRequest{Key: "b", Tier: "plain", Meters: units{"tokens": 600}}, "true 2/3 tokens 0/0"},
	{&sluicev1.CheckRequest{Key: "c", Tier: "trial", Meters: units{"tokens": 60}}, "true 2/3 tokens 40/100"},
	{&sluicev1.CheckRequest{Key: "c", Tier: "trial", Meters: units{"tokens": 60}}, "true 0/3 tokens 0/100"},
	{&sluicev1.CheckRequest{Key: "c", Tier: "trial", Meters: units{"tokens": 10}}, "true 1/3 tokens 30/100"},
	{&sluicev1.CheckRequest{Key: "acme", Tier: "@organization", Meters: units{"tokens": 70}}, "true 2/3 tokens 30/100"},
	{&sluicev1.CheckRequest{Key: "acme", Meters: units{"tokens": 80}}, "true 2/3 tokens 20/100"},
	{&sluicev1.CheckRequest{Key: "d", Tier: "=9/1m;images=50/1m", Meters: units{"images": 5}}, "true 8/9 images 45/50"},
}

func TestMetersInEachKindOfCheck(t *testing.T) {
	var checks []*sluicev1.CheckRequest
	for _, c := range meteredChecks {
		checks = append(checks, c.check)
	}
	compare := func(how string, i int, d *sluicev1.Decision) {
		t.Helper()
		if got := told(d); got != meteredChecks[i].want {
			t.Errorf("%s, check %d: %s, want %s", how, i, got, meteredChecks[i].want)
		}
	}
	single, together := serve(t, metered), serve(t, metered)
	for i, c := range checks {
		one, err := single.Check(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		compare("alone", i, one.GetDecision())
		all, err := together.CheckAll(t.Context(), &sluicev1.CheckAllRequest{Checks: checks[i : i+1]})
		if err != nil {
			t.Fatal(err)
		}
		compare("together", i, all.GetDecisions()[0])
	}
	for range 3 { // later batches have the memory of earlier ones
		batch, err := serve(t, metered).CheckBatch(t.Context(), &sluicev1.CheckBatchRequest{Checks: checks})
		if err != nil {
			t.Fatal(err)
		}
		stream, err := serve(t, metered).CheckStream(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := stream.Send(&sluicev1.CheckStreamRequest{Checks: checks}); err != nil {
			t.Fatal(err)
		}
		streamed, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		for i := range checks {
			compare("in a batch", i, batch.GetResults()[i].GetDecision())
			compare("in a stream", i, streamed.GetResults()[i].GetDecision())
		}
	}
}

func TestMetersOfRuns(t *testing.T) {
	r := serve(t, metered)
	for i, c := range []struct {
		key, tier, run string
		tokens         uint32
		want           string
	}{
		{"a", "", "1", 60, "true 3/3 tokens 40/100"},
		{"a", "", "1", 60, "true 3/3 tokens 40/100"}, // it joins, and takes nothing
		{"a", "", "2", 10, `false 3/3 tokens 40/100: REASON_CONCURRENCY_LIMITED by "" for 0 ms`},
		{"a", "", "2", 50, `false 3/3 tokens 40/100: REASON_RATE_LIMITED by "tokens" for 60000 ms`},
		{"suspended", "", "1", 1, `false 0/3 tokens 0/0: REASON_KEY_SUSPENDED by "" for 0 ms`},
		{"large", "", "1", 600, "true 3/3 tokens 400/1000"},
		{"large", "", "1", 600, "true 3/3 tokens 400/1000"},
		{"acme", "@organization", "1", 70, "true 3/3 tokens 30/100"},
		{"c", "trial", "1", 101, "true 0/3 tokens 0/100"},
	} {
		run, err := r.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: c.key, Tier: c.tier, RunId: c.run, TtlMs: 1000, Meters: units{"tokens": c.tokens}})
		if got := told(run.GetDecision()); err != nil || got != c.want || run.GetGranted() != run.GetDecision().GetAllowed() {
			t.Errorf("run %d: %s, want %s: %v, %v", i, got, c.want, run, err)
		}
	}
}

func TestEachCheckOfALargeBatchHasItsOwnMeters(t *testing.T) {
	req := new(sluicev1.CheckBatchRequest)
	for i := range 300 {
		req.Checks = append(req.Checks, &sluicev1.CheckRequest{Key: fmt.Sprint(i), Meters: units{"tokens": uint32(i % 100), "search": uint32(i % 2), "images": 1}})
	}
	resp, err := serve(t, metered).CheckBatch(t.Context(), req)
	if err != nil || len(resp.GetResults()) != 300 {
		t.Fatal(resp, err)
	}
	for i, r := range resp.GetResults() {
		if got, want := told(r.GetDecision()), fmt.Sprintf("true 2/3 images 0/0 search %d/1 tokens %d/100", 1-i%2, 100-i%100); got != want {
			t.Fatalf("check %d: %s, want %s", i, got, want)
		}
	}
}

func TestWrongMeters(t *testing.T) {
	const key = "sk-live-4f9a8b7c6d5e4f3a2b1c"
	r := serve(t, metered)
	run, err := r.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "a", RunId: "r", TtlMs: 1000})
	if err != nil {
		t.Fatal(err)
	}
	for want, meters := range map[string]units{
		"meter token is not known: the policy has images, search, tokens": {"token": 1},
		"a meter is not known":                 {key: 1},
		"a meter's name must be":               {strings.ToUpper(key): 1},
		"no meter can have the name requests":  {"requests": 1},
		"the cost of meter tokens is 10000000": {"tokens": 1_000_000_001},
		"must have at most 8 meters":           manyMeters(9),
	} {
		_, check := r.Check(t.Context(), &sluicev1.CheckRequest{Key: "a", Meters: meters})
		_, acquire := r.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "b", RunId: "r", TtlMs: 1000, Meters: meters})
		_, release := r.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: run.GetLeaseId(), Meters: meters})
		for _, err := range []error{check, acquire, release} {
			if s := status.Convert(err); s.Code() != codes.InvalidArgument || !strings.Contains(s.Message(), "meters: "+want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
	}
	if log := r.log.String(); strings.Contains(strings.ToLower(log), key) || !strings.Contains(log, "because the policy does not define") {
		t.Errorf("the log: %s", log)
	}
	if ended, err := r.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: run.GetLeaseId()}); err != nil || !ended.GetReleased() {
		t.Errorf("a refused release has ended the lease: %v, %v", ended, err)
	}
}

func manyMeters(n int) units {
	meters := make(units, n)
	for i := range n {
		meters[fmt.Sprint("m", i)] = 1
	}
	return meters
}

// allocatedBy returns how many bytes the process allocates while f runs.
func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestAHugeMapOfMetersIsNotParsed(t *testing.T) {
	meters := manyMeters(100_000)
	for _, c := range []struct {
		in interface {
			receiver
			fault() error
		}
		request proto.Message
		field   string
	}{
		{new(generatedRequest[sluicev1.AcquireRequest, *sluicev1.AcquireRequest]), &sluicev1.AcquireRequest{Meters: meters}, "meters"},
		{new(generatedRequest[sluicev1.ReleaseRequest, *sluicev1.ReleaseRequest]), &sluicev1.ReleaseRequest{Meters: meters}, "meters"},
		{
			new(generatedRequest[sluicev1.AcquireAllRequest, *sluicev1.AcquireAllRequest]),
			&sluicev1.AcquireAllRequest{Runs: []*sluicev1.AcquireRequest{{Meters: manyMeters(8)}, {Meters: meters}}}, "/runs/1/meters",
		},
	} {
		b := wire(t, c.request)
		bytes := allocatedBy(func() { c.in.receive(mem.SliceBuffer(b)) })
		if got := status.Convert(c.in.fault()).Message(); !strings.HasSuffix(got, c.field+": must have at most 8 meters") || bytes > uint64(len(b)) {
			t.Errorf("%T: %q, after %d bytes were allocated for a message of %d", c.request, got, bytes, len(b))
		}
	}
}

// The checks of a batch keep the memory that their meters are in, so it must not be copied as it grows.
func TestTheMetersOfABatchTakeTheirMemoryOnce(t *testing.T) {
	const checks = 20_000
	parse := func(meters units) uint64 {
		b := wire(t, &sluicev1.CheckBatchRequest{Checks: slices.Repeat([]*sluicev1.CheckRequest{{Key: "k", Meters: meters}}, checks)})
		return allocatedBy(func() { new(batch).parseChecks(b, 1) })
	}
	needed := uint64(checks * 8 * unsafe.Sizeof(limiter.Meter{}))
	if bytes := parse(manyMeters(8)) - parse(nil); bytes > 2*needed {
		t.Errorf("%d bytes for meters that need %d", bytes, needed)
	}
}
