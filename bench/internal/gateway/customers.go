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

// customerTiers are those of QuotaPolicy. Customers have them in turn.
var customerTiers = []string{"monthly", "local", "daily", "bucket", "fixed"}

func tierOfCustomer(k int) string { return customerTiers[k%len(customerTiers)] }

const (
	refillTime  = time.Minute // of one unit of the tier bucket
	fixedPeriod = 12 * time.Hour
)

// QuotaPolicy returns the lines that customers need after those of Policy. Two of five customers have a
// monthly quota, in UTC or a time zone, which renews about two weeks from now. The others have a sliding
// window of a day, a token bucket that refills slowly, or a fixed window.
func QuotaPolicy(now time.Time) string {
	var b strings.Builder
	fmt.Fprintf(&b, `  monthly: {windows: [{limit: 1000000, per: calendar_month}], concurrent: 0}
  local: {windows: [{limit: 1000000, per: calendar_month}], time_zone: America/Los_Angeles, concurrent: 0}
  daily: {windows: [{limit: 1000000, per: 24h}], concurrent: 0}
  bucket: {windows: [{limit: 1, per: %v, burst: 12900}], concurrent: 0}
  fixed: {windows: [{limit: 1000000, per: %v, fixed: true}], concurrent: 0}
keys:
`, refillTime, fixedPeriod)
	for k, name := range customerNames().Names {
		tier := tierOfCustomer(k)
		if tier == "monthly" || tier == "local" {
			tier += fmt.Sprintf(", renews_on: %d", now.UTC().AddDate(0, 0, 14).Day())
		}
		fmt.Fprintf(&b, "  - {sha256: \"%x\", tier: %s}\n", sha256.Sum256([]byte(name)), tier)
	}
	return b.String()
}

// customers have quotas that they never reach, so their counts must match what they sent. They call
// all nodes in turn, and so both sides of a split.
type customers struct {
	*Desk
	traffic *Traffic
	opened  audit.Span // while they got their earlier usage
}

// openCustomers gives all customers their earlier usage.
func (l *Load) openCustomers(ctx context.Context) (*customers, error) {
	d := &Desk{Keys: customerNames(), Log: l.Log.Sibling(), defaultTier: l.defaultTier}
	began := d.Log.Now()
	if err := d.Fill(ctx, l.Circle, slices.Repeat([]uint32{earlierUsage}, customerKeys)); err != nil {
		return nil, err
	}
	gateways := [][]Gateway{{d.OpenPlain(l.Circle, Patient, Deadlines[Patient])}}
	traffic := &Traffic{Gateways: gateways, Keys: d.Keys, Rate: customerRate, Random: rand.New(rand.NewPCG(l.config.Seed, 1))}
	return &customers{Desk: d, traffic: traffic, opened: audit.Span{From: began, To: d.Log.Now()}}, nil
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
	read := audit.Span{From: c.Log.Now()}
	after, err := c.Inspect(ctx, nodes)
	if err != nil {
		return nil, err
	}
	read.To = c.Log.Now()
	faults.Moves = map[int][]audit.Span{}
	noteMoves(faults.Moves, before, after)
	tries, counts := c.Log.Tries(), countsOf(after)
	findings := audit.JudgeQuotas(tries, counts, c.opened.To, faults)
	ofFixed := audit.JudgeQuotas(audit.InPeriod(tries, c.periodStart(read.From), c.periodStart(read.To)), counts, c.opened.To, faults)
	ofBuckets := audit.JudgeBuckets(tries, counts, c.opened, read, refillTime, faults)
	for k := range findings {
		switch tierOfCustomer(k) {
		case "bucket":
			findings[k] = ofBuckets[k]
		case "fixed":
			findings[k] = ofFixed[k]
		}
	}
	return c.byKey(findings, after), nil
}

// periodStart returns when the period of the tier fixed began that has the given time. Both are by the
// clock of the log.
func (c *customers) periodStart(at time.Duration) time.Duration {
	origin := time.Now().Add(-c.Log.Now())
	return origin.Add(at).Truncate(fixedPeriod).Sub(origin)
}
