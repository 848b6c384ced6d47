package rpc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// BenchmarkBatch measures a check of a batch of 1,000 on its whole way through a node but for
// grpc: parsed, decided and answered. So many keys are in the table, each with so many hits in
// its window, as many of which expire as come.
func BenchmarkBatch(b *testing.B) {
	for _, c := range []struct{ keys, hits int }{{10_000, 4}, {10_000, 60}, {100_000, 4}, {100_000, 60}, {1_000_000, 4}} {
		b.Run(fmt.Sprintf("keys=%d/hits=%d", c.keys, c.hits), func(b *testing.B) {
			benchmarkBatch(b, c.keys, c.hits, "enterprise", time.Minute/time.Duration(c.keys*c.hits/1000))
		})
	}
}

// BenchmarkDenials is BenchmarkBatch with checks that are denied, at the rate of a processor that does nothing else.
func BenchmarkDenials(b *testing.B) {
	for _, keys := range []int{10_000, 1_000_000} {
		b.Run(fmt.Sprintf("keys=%d", keys), func(b *testing.B) { benchmarkBatch(b, keys, 60, "free", 200*time.Microsecond) })
	}
}

// BenchmarkNamed is BenchmarkBatch and BenchmarkCheck with a tier, and with the same limits brought by each call.
func BenchmarkNamed(b *testing.B) {
	for _, tier := range []string{"enterprise", "=600/1m;50"} {
		b.Run("batch/"+tier, func(b *testing.B) { benchmarkBatch(b, 10_000, 4, tier, time.Minute/40) })
		b.Run("check/"+tier, func(b *testing.B) { benchmarkCheck(b, tier) })
	}
}

// BenchmarkMeters is BenchmarkBatch and BenchmarkCheck without meters, and with two.
func BenchmarkMeters(b *testing.B) {
	for _, tier := range []string{"enterprise", "metered"} {
		b.Run("batch/"+tier, func(b *testing.B) { benchmarkBatch(b, 100_000, 4, tier, time.Minute/400) })
		b.Run("check/"+tier, func(b *testing.B) { benchmarkCheck(b, tier) })
	}
}

// BenchmarkIdempotent is BenchmarkBatch at 400,000 checks a second, without and with idempotency keys.
func BenchmarkIdempotent(b *testing.B) {
	for _, tier := range []string{"enterprise", "idempotent"} {
		b.Run(tier, func(b *testing.B) { benchmarkBatch(b, 100_000, 25, tier, 2500*time.Microsecond) })
	}
}

// BenchmarkExplain is BenchmarkIdempotent without and with explain, for tiers with one and two windows.
func BenchmarkExplain(b *testing.B) {
	for _, tier := range []string{"idempotent", "idempotent-explain", "idempotent-quota", "idempotent-quota-explain"} {
		b.Run(tier, func(b *testing.B) { benchmarkBatch(b, 10_000, 25, tier, 25*time.Millisecond) })
	}
}

// renewIdempotencyKeys overwrites the end of each check in a request. The checks must have the same size.
func renewIdempotencyKeys(request []byte, checks int, random *rand.Rand) {
	for check := range slices.Chunk(request, len(request)/checks) {
		binary.LittleEndian.PutUint64(check[len(check)-8:], random.Uint64()&0x7f7f7f7f7f7f7f7f)
	}
}

// checkIn returns a check of a key in a tier of benchmarked, with the meters that the tier has.
func checkIn(tier, key string) *sluicev1.CheckRequest {
	check := &sluicev1.CheckRequest{Key: key}
	check.Tier, check.Explain = strings.CutSuffix(tier, "-explain")
	if tier == "metered" {
		check.Meters = map[string]uint32{"tokens": 100, "search": 1}
	}
	if strings.HasPrefix(tier, "idempotent") {
		check.IdempotencyKey = "0123456789abcdef"
	}
	return check
}

// benchmarked has the tiers of the policy that nodes have by default, one with meters, and lets calls bring limits.
const benchmarked = `
tiers:
  free: {windows: [{limit: 10}], concurrent: 2, meters: {tokens: unlimited, search: unlimited}}
  pro: {windows: [{limit: 60}], concurrent: 10, meters: {tokens: unlimited, search: unlimited}}
  enterprise: {windows: [{limit: 600}], concurrent: 50, meters: {tokens: unlimited, search: unlimited}}
  idempotent: {windows: [{limit: 600}], concurrent: 50, meters: {tokens: unlimited, search: unlimited}}
  idempotent-quota: {windows: [{limit: 600}, {limit: 1000000, per: calendar_month}], concurrent: 50, meters: {tokens: unlimited, search: unlimited}}
  metered: {windows: [{limit: 600}], meters: {tokens: [{limit: 100000}], search: [{limit: 600}]}, concurrent: none}
default_tier: free
call_limits: {}
`

// benchmarkBatch asks for batches that are so far apart.
func benchmarkBatch(b *testing.B, keys, hits int, tier string, apart time.Duration) {
	const checks, partitions = 1000, 1021
	table, err := limiter.NewTable(limiter.Config{Partitions: partitions, MaxKeys: 3 * keys, LargestLimit: 600})
	if err != nil {
		b.Fatal(err)
	}
	now := limiter.Instant(time.Hour)
	secrets := testSecrets(b, "the secret of the cluster")
	s := newService(decide.New(decide.Config{
		Table: table, Hasher: limiter.NewHasher(secrets, partitions), Sealer: limiter.NewSealer(secrets, partitions),
		Policy: parsePolicy(b, benchmarked), Clock: func() (limiter.Instant, time.Time) { return now, start.Add(time.Duration(now)) },
		Log: slog.New(slog.DiscardHandler),
	}))
	random := rand.New(rand.NewPCG(1, 2))
	requests := make([][]byte, max(keys/checks, 100))
	for i := range requests {
		for range checks {
			item := wire(b, checkIn(tier, fmt.Sprintf("sk_live_%024x", random.IntN(keys))))
			requests[i] = protowire.AppendBytes(protowire.AppendTag(requests[i], 3, protowire.BytesType), item)
		}
	}
	in := new(streamRequest)
	batch := func(i int) {
		now = now.Add(apart)
		if strings.HasPrefix(tier, "idempotent") {
			renewIdempotencyKeys(requests[i%len(requests)], checks, random)
		}
		*in = streamRequest{}
		in.receive(mem.SliceBuffer(requests[i%len(requests)]))
		c := s.decider.Begin(b.Context(), metrics.CheckStream, "")
		turn := untappedRequest(b.Context())
		if turn.Checks = in.estimate; !c.Await(turn) {
			b.Fatal("a batch is refused")
		}
		if err := in.open(); err != nil {
			b.Fatal(err)
		}
		answer := newBatchAnswer(2, nil, len(in.items), nil)
		if err := errors.Join(c.StartEach(in.items, in.results, turn), finishCall(&c, in.results)); err != nil {
			b.Fatal(err)
		}
		answer.add(in.results)
		answer.buffer().Free()
		in.free()
	}
	for i := range keys * hits / checks {
		batch(i)
	}
	b.ReportAllocs()
	b.ResetTimer()
	for i := range b.N {
		batch(i)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/checks, "ns/check")
}

// BenchmarkCheck measures a check on its whole way through a node but for grpc.
func BenchmarkCheck(b *testing.B) { benchmarkCheck(b, "enterprise") }

func benchmarkCheck(b *testing.B, tier string) {
	check, _ := checker(b, &decide.Config{})
	request := wire(b, checkIn(tier, "sk_live_000000000000000000000001"))
	b.ReportAllocs()
	for b.Loop() {
		check(request)
	}
}

// BenchmarkSeveralKeys measures checks of three keys on their whole way through a node but for grpc: in a batch, and together.
func BenchmarkSeveralKeys(b *testing.B) {
	var checks []*sluicev1.CheckRequest
	for i := range 3 {
		checks = append(checks, &sluicev1.CheckRequest{Key: fmt.Sprintf("sk_live_%024x", i), Tier: "enterprise"})
	}
	for name, of := range map[string]struct {
		method  grpc.MethodDesc
		request proto.Message
	}{
		"batch":    {unary(metrics.CheckBatch, (*service).checkBatch), &sluicev1.CheckBatchRequest{Checks: checks}},
		"together": {unary(metrics.CheckAll, (*service).checkAll), &sluicev1.CheckAllRequest{Checks: checks}},
	} {
		b.Run(name, func(b *testing.B) {
			call, request := caller(b, &decide.Config{}, of.method), wire(b, of.request)
			b.ReportAllocs()
			for b.Loop() {
				call(request)
			}
		})
	}
}

// checker returns what decides a CheckRequest as grpc has it done, in a node as c says further.
func checker(t testing.TB, c *decide.Config) (check func(request []byte), request []byte) {
	return caller(t, c, unary(metrics.Check, (*service).check)), wire(t, &sluicev1.CheckRequest{Key: "sk_live_000000000000000000000001", Tier: "enterprise"})
}

// caller returns what calls a method as grpc does, in a node as c says further.
func caller(t testing.TB, c *decide.Config, method grpc.MethodDesc) func(request []byte) {
	const partitions = 1021
	var err error
	if c.Table, err = limiter.NewTable(limiter.Config{Partitions: partitions, MaxKeys: 1000, LargestLimit: 600}); err != nil {
		t.Fatal(err)
	}
	secrets := testSecrets(t, "the secret of the cluster")
	now := limiter.Instant(time.Hour)
	c.Hasher, c.Sealer, c.Policy, c.Log = limiter.NewHasher(secrets, partitions), limiter.NewSealer(secrets, partitions), parsePolicy(t, benchmarked), slog.New(slog.DiscardHandler)
	c.Clock = func() (limiter.Instant, time.Time) {
		now = now.Add(time.Second)
		return now, start.Add(time.Duration(now))
	}
	s := newService(decide.New(*c))
	ctx := t.Context()
	return func(request []byte) {
		answer, err := method.Handler(s, ctx, func(in any) error {
			in.(receiver).receive(mem.SliceBuffer(bytes.Clone(request)))
			return nil
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if b, ok := answer.(mem.Buffer); ok {
			b.Free()
			return
		}
		encoded, err := newCodec().Marshal(answer)
		if err != nil {
			t.Fatal(err)
		}
		encoded.Free()
	}
}
