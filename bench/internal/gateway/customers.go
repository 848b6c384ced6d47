package gateway

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/audit"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

const (
	customerKeys = 300
	customerRate = 150 // checks a second, of all customers together

	// earlierUsage is what each customer has used before the load. It is far more than the load adds,
	// so that no failed call can explain a count that has it twice.
	earlierUsage = 10_000
)

func customerNames() *Keys { return NameKeys("customer", customerKeys) }

// QuotaPolicy returns the lines that customers need after those of Policy. Two of three customers have
// a monthly quota, which renews about two weeks from now. The others have a sliding window of a day.
func QuotaPolicy(now time.Time) string {
	var b strings.Builder
	b.WriteString(`  monthly: {windows: [{limit: 1000000, per: calendar_month}]}
  daily: {windows: [{limit: 1000000, per: 24h}]}
keys:
`)
	monthly := fmt.Sprintf("monthly, renews_on: %d", now.UTC().AddDate(0, 0, 14).Day())
	for k, name := range customerNames().Names {
		fmt.Fprintf(&b, "  - {sha256: \"%x\", tier: %s}\n", sha256.Sum256([]byte(name)), []string{monthly, monthly, "daily"}[k%3])
	}
	return b.String()
}

// customers have quotas that they never reach, so their counts must match what they sent. They call
// all nodes in turn, and so both sides of a split.
type customers struct {
	*Desk
	traffic *Traffic
	since   time.Duration // when all had their earlier usage
}

// openCustomers gives all customers their earlier usage.
func (l *Load) openCustomers(ctx context.Context) (*customers, error) {
	d := &Desk{Keys: customerNames(), Log: l.Log.Sibling(), defaultTier: l.defaultTier}
	if err := d.Fill(ctx, l.Circle, slices.Repeat([]uint32{earlierUsage}, customerKeys)); err != nil {
		return nil, err
	}
	gateways := [][]Gateway{{d.OpenPlain(l.Circle, Patient, Deadlines[Patient])}}
	traffic := &Traffic{Gateways: gateways, Keys: d.Keys, Rate: customerRate, Random: rand.New(rand.NewPCG(l.config.Seed, 1))}
	return &customers{Desk: d, traffic: traffic, since: d.Log.Now()}, nil
}

// CheckQuotasExact returns an error unless the nodes report every customer's count as exact. The load
// must have Config.Quotas.
func (l *Load) CheckQuotasExact(ctx context.Context, nodes []adminv1.AdminServiceClient) error {
	sights, err := l.customers.Inspect(ctx, nodes)
	if k := slices.IndexFunc(sights, func(s Sight) bool { return !s.Exact }); k >= 0 {
		return fmt.Errorf("the count of %s is not exact", l.customers.Keys.Names[k])
	}
	return err
}

// audit compares the customers' counts with what they sent. Before that, each customer sends one
// check twice, because few other retries certainly meet the same leader as their first try.
func (c *customers) audit(ctx context.Context, circle *Circle, nodes []adminv1.AdminServiceClient, faults audit.Faults) ([]KeyEvidence, error) {
	before, err := c.Inspect(ctx, nodes)
	if err != nil {
		return nil, err
	}
	repeater := *c.Desk
	repeater.idempotent = true
	for range 2 {
		if err := repeater.Fill(ctx, circle, slices.Repeat([]uint32{1}, customerKeys)); err != nil {
			return nil, err
		}
	}
	after, err := c.Inspect(ctx, nodes)
	if err != nil {
		return nil, err
	}
	faults.Moves = map[int][]audit.Span{}
	noteMoves(faults.Moves, before, after)
	return c.byKey(audit.JudgeQuotas(c.Log.Tries(), countsOf(after), c.since, faults), after), nil
}
