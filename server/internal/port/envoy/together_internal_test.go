package envoy

import (
	"errors"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/envoyrules"
	"github.com/overten/sluice/server/internal/decide"
)

// firstDenies denies the first check of each call.
type firstDenies struct{ decide.Cluster }

func (firstDenies) CheckAll(checks []limiter.KeyCheck, _ limiter.Instant) ([]limiter.KeyDecision, bool) {
	decisions := make([]limiter.KeyDecision, len(checks))
	for i := range decisions {
		decisions[i].Decision = limiter.Decision{Allowed: i > 0, Exactness: limiter.Exact, Permit: math.MaxInt64}
	}
	return decisions, false
}

// The metrics have no hits of rules that would let a request pass which another rule refuses: nothing was counted for them.
func TestRefusedRequestsHaveNoHitsWithinLimits(t *testing.T) {
	table, errTable := limiter.NewTable(limiter.Config{Partitions: 2, MaxKeys: 10})
	secrets, errSecrets := limiter.NewSecrets([]byte("the secret of the cluster"))
	p, errPolicy := policy.Parse([]byte("tiers: {free: {windows: [{limit: 1}]}}"))
	tier, errTier := envoyrules.Tier(5, envoyrules.Minute)
	if err := errors.Join(errTable, errSecrets, errPolicy, errTier); err != nil {
		t.Fatal(err)
	}
	s := &rateLimit{Decider: decide.New(decide.Config{
		Table: table, Hasher: limiter.NewHasher(secrets, 2), Sealer: limiter.NewSealer(secrets, 2), Policy: p, Cluster: firstDenies{},
		Clock: func() (limiter.Instant, time.Time) { return 0, time.Unix(1_800_000_000, 0) }, Log: slog.New(slog.DiscardHandler),
	})}
	all := make([]ruling, 2)
	for i := range all {
		all[i] = ruling{
			activeRule: &activeRule{Rule: &envoyrules.Rule{Limit: 5, Unit: envoyrules.Minute}, tier: tier}, key: limiter.Key{Partition: limiter.PartitionID(i)}, hits: 3,
		}
	}
	if err := s.decideRulings(t.Context(), &Ruleset{of: policy.Envoy{Together: true}}, all); err != nil {
		t.Fatal(err)
	}
	if all[0].hits != 3 || all[1].hits != 0 {
		t.Errorf("the rule that refuses has %d hits, want 3, and the other %d, want 0", all[0].hits, all[1].hits)
	}
}
