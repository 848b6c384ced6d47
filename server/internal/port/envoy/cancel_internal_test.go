package envoy

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	grpcpeer "google.golang.org/grpc/peer"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
	"github.com/overten/sluice/server/internal/decide"
)

// interrupted is a cluster that calls a function once, after it has granted a run. That may change the answer.
type interrupted struct {
	cluster.Alone
	granted func(*peer.Answer)
}

func (c *interrupted) Ask(ctx context.Context, calls []*peer.Call) []peer.Answer {
	answers := c.Alone.Ask(ctx, calls)
	if granted := c.granted; granted != nil {
		c.granted = nil
		granted(&answers[0])
	}
	return answers
}

func newInterruptedService(t *testing.T, granted func(*peer.Answer)) *decide.Service {
	p, err := policy.Parse([]byte("tiers: {std: {windows: [{limit: 5}], concurrent: 2, meters: {tokens: [{limit: 100}]}}}"))
	if err != nil {
		t.Fatal(err)
	}
	table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 10})
	if err != nil {
		t.Fatal(err)
	}
	secrets, err := limiter.NewSecrets([]byte("the secret of the cluster"))
	if err != nil {
		t.Fatal(err)
	}
	const now = limiter.Instant(100 * 24 * time.Hour)
	return decide.New(decide.Config{
		Table: table, Hasher: limiter.NewHasher(secrets, 1), Sealer: limiter.NewSealer(secrets, 1), Policy: p, Log: slog.New(slog.DiscardHandler),
		Clock:   func() (limiter.Instant, time.Time) { return now, time.Now() },
		Cluster: &interrupted{cluster.Alone{Table: table, Clock: func() limiter.Instant { return now }}, granted},
	})
}

func TestARunThatEnvoyHasCanceledKeepsNoSlotAndNoTokens(t *testing.T) {
	for name, c := range map[string]struct {
		granted       func(cancel func(), a *peer.Answer)
		slots, tokens uint32
	}{
		"not canceled":               {func(func(), *peer.Answer) {}, 1, 60},
		"canceled after the answer":  {func(cancel func(), _ *peer.Answer) { cancel() }, 0, 0},
		"canceled before the answer": {func(cancel func(), a *peer.Answer) { cancel(); *a = peer.Answer{Unknown: true} }, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			s := &authz{Config{Decider: newInterruptedService(t, func(a *peer.Answer) { c.granted(cancel, a) })}}
			entry := func(key, value string) *envoyv1.Entry { return &envoyv1.Entry{Key: []byte(key), Value: []byte(value)} }
			_, _ = s.check(ctx, &envoyv1.Attributes{
				ContextExtensions: []*envoyv1.Entry{entry("lease", "1"), entry("cost", "1;tokens=60")},
				Request:           &envoyv1.Request{Http: &envoyv1.HttpRequest{Headers: []*envoyv1.Entry{entry("x-api-key", "sk_a")}}},
			})
			synctest.Wait()
			next, err := s.decideRequest(t.Context(), "id", route{meters: map[string]uint32{"tokens": 0}, lease: true, ttl: defaultTTL}.item("sk_a", nil, false))
			if err != nil {
				t.Fatal(err)
			}
			if slots, tokens := next.Lease.InUse-1, 100-next.Meters[0].Remaining; slots != c.slots || tokens != c.tokens {
				t.Errorf("%s: %d slots and %d tokens stay taken, want %d and %d", name, slots, tokens, c.slots, c.tokens)
			}
		})
	}
}

type closedAddr struct{ net.Addr }

func (closedAddr) IsClosed() bool { return true }

func TestACanceledTryLeavesTheLeaseToItsRetry(t *testing.T) {
	for name, c := range map[string]struct {
		after               time.Duration
		from                net.Addr
		unknown, retryFirst bool
	}{
		"timeout":                     {after: 290 * time.Millisecond},
		"timeout without an answer":   {after: 290 * time.Millisecond, unknown: true},
		"broken connection":           {from: closedAddr{}},
		"the retry overtakes the try": {retryFirst: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			first, cancel := context.WithTimeout(grpcpeer.NewContext(t.Context(), &grpcpeer.Peer{Addr: c.from}), 300*time.Millisecond)
			defer cancel()
			s := &authz{Config{Decider: newInterruptedService(t, func(a *peer.Answer) {
				time.Sleep(c.after)
				if cancel(); c.unknown {
					*a = peer.Answer{Unknown: true}
				}
			})}}
			tries, runs := []context.Context{first, t.Context()}, route{cost: 1, lease: true, ttl: defaultTTL}
			if c.retryFirst {
				tries = []context.Context{t.Context(), first}
			}
			for _, ctx := range tries {
				_, _ = s.decideRun(ctx, "id", runs.item("sk_a", []byte("7"), false))
				synctest.Wait()
			}
			next, err := s.decideRequest(t.Context(), "id", runs.item("sk_a", nil, false))
			if err != nil {
				t.Fatal(err)
			}
			if slots, counted := next.Lease.InUse-1, 4-next.Remaining; slots != 1 || counted != 1 {
				t.Errorf("%s: the request has %d slots, and was counted %d times", name, slots, counted)
			}
		})
	}
}

// The try never reached the leader, so the search for its lease creates one, which the retry joins.
func TestARetryThatJoinsTheSearchForALeaseIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, runs := new(authz), route{cost: 1, lease: true, ttl: defaultTTL}
		var retry decide.Result
		s.Decider = newInterruptedService(t, func(*peer.Answer) {
			retry, _ = s.decideRequest(t.Context(), "id", runs.item("sk_a", []byte("7"), false))
		})
		try := runs.item("sk_a", []byte("7"), false)
		try.IdempotencyKey = "7"
		s.findAndAbandon(t.Context(), "id", try)
		synctest.Wait()
		if !retry.Allowed || retry.Remaining != 4 {
			t.Errorf("the retry got %+v", retry.Decision)
		}
	})
}
