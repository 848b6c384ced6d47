package gateway

import (
	"crypto/rand"
	"hash/maphash"
	"slices"
	"strconv"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter"
)

// An addressCounter limits requests by client address within this process. The gateway uses one if the node cannot
// count addresses, because its policy has no tier for them. Another one limits
// preflights. Without them such requests would be refused, or pass without a limit. A counter is exact for this gateway,
// but does not see the requests to other gateways.
type addressCounter struct {
	tier   *limiter.Tier
	table  *limiter.Table
	shared *limiter.Table // has the counts of addresses for which table has no room
	hasher limiter.Hasher
	seed   maphash.Seed // chooses an address's shared count
	origin time.Time    // of the table's clock
}

const (
	countedPartitions = 16
	countedAddresses  = 100_000 // at a time, in some megabytes
	// Further addresses are spread over so many shared counts. A flood of addresses then neither lifts
	// the limit nor shuts all newcomers out.
	sharedCounts  = 1 << 15
	sweptPerCheck = 4 // places of the table: enough to remove idle addresses faster than new ones arrive
)

// newAddressCounter returns a counter that limits addresses by tier and has counted nothing yet. tier must not be nil. The
// counter starts no goroutine.
func newAddressCounter(tier *limiter.Tier) (*addressCounter, error) {
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // never fails
	secrets, err := limiter.NewSecrets(secret)
	if err != nil {
		return nil, err
	}
	table, err := limiter.NewTable(limiter.Config{Partitions: countedPartitions, MaxKeys: countedAddresses, WhenFull: limiter.Closed})
	if err != nil {
		return nil, err
	}
	shared, err := limiter.NewTable(limiter.Config{Partitions: countedPartitions, MaxKeys: 2 * sharedCounts, WhenFull: limiter.Closed})
	if err != nil {
		return nil, err
	}
	return &addressCounter{tier, table, shared, limiter.NewHasher(secrets, countedPartitions), maphash.MakeSeed(), time.Now()}, nil
}

// withTier returns a counter that limits addresses by tier and shares its counts with c. Both can be used. If c is
// nil, the counter is new.
func (c *addressCounter) withTier(tier *limiter.Tier) (*addressCounter, error) {
	if c == nil {
		return newAddressCounter(tier)
	}
	return c.using(tier), nil
}

// using is withTier for a counter that isn't nil.
func (c *addressCounter) using(tier *limiter.Tier) *addressCounter {
	next := *c
	next.tier = tier
	return &next
}

// check counts one request under key, and returns the decision. With a shadow tier the request is always allowed. key is
// usually a result of addressKeyOf, and now a recent result of time.Now. A denied request is not counted. check is safe for
// concurrent use.
func (c *addressCounter) check(key string, now time.Time) client.Decision {
	return c.take(key, 1, now)
}

// peek is check, but counts nothing.
func (c *addressCounter) peek(key string, now time.Time) client.Decision {
	return c.take(key, 0, now)
}

// take is check for a request with any cost.
func (c *addressCounter) take(key string, cost limiter.Cost, now time.Time) client.Decision {
	d := c.checkIn(c.table, key, cost, now)
	if d.Reason == limiter.ReasonTableFull {
		d = c.checkIn(c.shared, strconv.FormatUint(maphash.String(c.seed, key)%sharedCounts, 10), cost, now)
	}
	why := c.tier.Shade(&d)
	out := client.Decision{
		Allowed: d.Allowed, Limit: d.Limit, Remaining: d.Remaining,
		Reset: d.Reset, RetryAfter: d.RetryAfter, ResetAt: d.ResetTime(),
		Reason: client.Reason(d.Reason), Exactness: client.Exactness(d.Exactness),
	}
	if c.tier.ShownLimit() == 0 && d.Allowed {
		out.Limit, out.Remaining, out.Reset = 0, 0, 0
	}
	if why != limiter.ReasonNone {
		out.WouldDeny = &client.WouldDeny{Reason: client.Reason(why), Subject: client.KeySubject}
	}
	if d.Reason == limiter.ReasonRateLimited && d.HasCalendarReset() {
		out.DeniedCalendar = c.deniedCalendar(d.Limit)
	}
	return out
}

func (c *addressCounter) checkIn(table *limiter.Table, key string, cost limiter.Cost, now time.Time) limiter.Decision {
	at := limiter.Instant(now.Sub(c.origin))
	if c.tier.HasCalendarWindows() || c.tier.Kind().Fixed {
		table.SetWallClock(at, now)
	}
	table.Sweep(at, sweptPerCheck)
	return table.Check(c.hasher.Key(key), c.tier, cost, at)
}

// deniedCalendar returns the period of the quota that has denied a request. If the tier has both a daily
// and a monthly one, the decision's limit tells them apart.
func (c *addressCounter) deniedCalendar(limit uint32) client.Calendar {
	hasDay := c.tier.HasWindow(limiter.QuotaRequests, limiter.CalendarDay)
	if hasDay && !slices.Contains(c.tier.Windows(), limiter.Window{Limit: limit, Per: limiter.CalendarMonth}) {
		return client.CalendarDay
	}
	return client.CalendarMonth
}
