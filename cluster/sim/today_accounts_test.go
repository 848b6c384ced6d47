package sim

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/overten/sluice/limiter"
)

// todayPlans are the tiers of customers who are billed. Each counts requests and a meter, in a calendar
// month and in a sliding window of 30 days. The second also has a short window, which makes the ticks of
// its sliding history so fine that old entries are thinned. Another meter has only a window of an hour.
var todayPlans = sync.OnceValue(func() (plans [2]*limiter.Tier) {
	windows := []limiter.Window{
		{Limit: limiter.MaxLimit, Per: limiter.CalendarMonth},
		{Limit: limiter.MaxLimit, Per: 30 * 24 * time.Hour},
		{Limit: 10_000, Per: time.Second},
	}
	for i := range plans {
		var err error
		spec := limiter.TierSpec{Name: "plan", Windows: windows[:2+i], Meters: []limiter.MeterSpec{
			{Name: "tokens", Windows: windows[:2+i]},
			{Name: "work", Windows: []limiter.Window{{Limit: limiter.MaxLimit, Per: time.Hour}}},
		}}
		if plans[i], err = limiter.NewTier(spec); err != nil {
			panic(err) // of constants
		}
	}
	return plans
})

// todayAccountOf returns the key and the tier of a customer. It also sets the table's date.
func todayAccountOf(e todayEngine, k key) (limiter.Key, *limiter.Tier) {
	e.SetWallClock(limiter.Instant(e.node.local()), setDate)
	n := uint64(k.n) + 1
	return limiter.Key{Partition: limiter.PartitionID(k.p), ID: limiter.IdentityOf(n<<41, n*0x9e3779b97f4a7c15)}, todayPlans()[(int(k.p)+int(k.n))%2]
}

func todayTokens(cost int) limiter.Meters {
	return limiter.Meters{{Name: "tokens", Cost: limiter.Cost(cost)}, {Name: "work", Cost: limiter.Cost(cost)}}
}

func (e todayEngine) charge(k key, cost int) bool {
	account, tier := todayAccountOf(e, k)
	check := limiter.KeyCheck{Key: account, Tier: tier, Cost: limiter.Cost(cost)}
	return e.CheckMeters(check, todayTokens(cost), limiter.Instant(e.node.local())).Allowed
}

func (e todayEngine) chargeEstimate(k key, run uint64, cost int) (nonce uint64, ok bool) {
	account, tier := todayAccountOf(e, k)
	g, _ := e.Acquire(&limiter.Acquisition{
		Key: account, Tier: tier, Run: limiter.RunHashOf(run, 0), TTL: maxTTL, Nonce: run, NoSlot: true,
		Cost: new(limiter.Cost(cost)), Meters: new(todayTokens(cost)),
	}, limiter.Instant(e.node.local()))
	return g.Nonce, g.Granted
}

func (e todayEngine) renewEstimate(k key, run, nonce uint64) (decided, renewed bool) {
	account, tier := todayAccountOf(e, k)
	ref := limiter.LeaseRef{Key: account, Run: limiter.RunHashOf(run, 0), Nonce: nonce, NoSlot: true}
	_, err := e.Renew(ref, maxTTL, tier, limiter.Instant(e.node.local()))
	return !errors.Is(err, limiter.ErrUndecided), err == nil
}

func (e todayEngine) settleEstimate(k key, run, nonce uint64, cost int) (decided, settled bool) {
	account, _ := todayAccountOf(e, k)
	ref := limiter.LeaseRef{Key: account, Run: limiter.RunHashOf(run, 0), Nonce: nonce, NoSlot: true}
	_, settled, err := e.SettleMeters(ref, new(limiter.Cost(cost)), todayTokens(cost), limiter.Instant(e.node.local()))
	return err == nil, settled
}

func (e todayEngine) correct(k key, used int) bool {
	account, _ := todayAccountOf(e, k)
	var err error
	for _, count := range []limiter.Key{account, account.Meter("tokens")} {
		if used == resetAll {
			_, err = e.Reset(count, limiter.Instant(e.node.local()))
		} else {
			_, err = e.SetUsage(limiter.UsageUpdate{Key: count, Per: limiter.CalendarMonth, RenewsOn: 1, Used: uint32(used)}, limiter.Instant(e.node.local()))
		}
	}
	return err == nil
}

func (e todayEngine) bill(k key) (b bill, ok bool) {
	account, tier := todayAccountOf(e, k)
	u, err := e.Usage(limiter.UsageQuery{Key: account, Tier: tier}, limiter.Instant(e.node.local()))
	if err != nil {
		return b, false
	}
	b.exact = u.Exactness == limiter.Exact
	for i, w := range slices.Concat(u.Windows[:2], u.Meters[0][:2], u.Meters[1]) {
		b.counts[i] = int(w.Used)
	}
	return b, true
}

func (e todayEngine) permit(p partitionID, until instant) {
	e.Permit(limiter.PartitionID(p), limiter.Instant(until))
}

func (m *todayMachine) acceptCounts(now instant) { m.AcceptCounts(limiter.Instant(now)) }
