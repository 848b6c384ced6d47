package admit

import (
	"context"
	"errors"
	"net/http"
	"sync"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// A Ticket holds the slots and reservations of a request while it is served, and collects what the
// request really uses. It has no leases if the request passed without a decision. Its methods are
// safe for concurrent use, and do nothing on a nil Ticket.
type Ticket struct {
	ctx    context.Context
	also   []client.CheckRequest // as in the Request
	checks []client.CheckRequest // what was taken from each key
	grants []client.Grant        // of the request's own key, and then of each in also
	once   sync.Once

	reserves bool // the request's real cost or tokens are to be settled

	charge        *ChargeRule
	onlyForCharge bool

	mu   sync.Mutex
	cost *uint32 // nil: what was reserved stays
	used map[string]uint32
}

// Lease returns the lease of the request's own key, or nil. It stands for the lease of the key's
// organization too, unless the organization has a cost or meters of its own.
func (t *Ticket) Lease() *client.Lease {
	if t == nil || len(t.grants) == 0 {
		return nil
	}
	return t.grants[0].Lease
}

// Reserved returns the units of a meter that the request's own key has reserved, and false if the
// request didn't name the meter.
func (t *Ticket) Reserved(meter string) (uint32, bool) {
	if t == nil {
		return 0, false
	}
	return unitsOf(t.checks[0].Meters, meter)
}

func unitsOf(meters client.Meters, meter string) (uint32, bool) {
	for name, units := range meters.All() {
		if name == meter {
			return units, true
		}
	}
	return 0, false
}

// SetCost notes the request's real cost, in place of an earlier one.
func (t *Ticket) SetCost(units uint32) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cost = new(min(units, MaxCost))
}

// SetMeter notes what the request has really used of a meter, in place of an earlier number.
func (t *Ticket) SetMeter(meter string, units uint32) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.used == nil {
		t.used = map[string]uint32{}
	}
	t.used[meter] = min(units, MaxCost)
}

// IsSet reports whether SetMeter was called for the meter.
func (t *Ticket) IsSet(meter string) bool {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	_, ok := t.used[meter]
	return ok
}

// Settle gives up the leases, and settles what SetCost and SetMeter have noted. status is that of
// the response: after a 202 with nothing noted, what Lease stands for stays for a worker. Only the
// first call does anything. It waits for the limiter even if the request's context has ended.
//
// After an error it returns a constant message for the log, too.
func (t *Ticket) Settle(status int) (message string, err error) {
	if t == nil {
		return "", nil
	}
	if t.onlyForCharge {
		status = http.StatusOK
	}
	t.once.Do(func() { err = t.release(status) })
	switch e, _ := errors.AsType[*client.Error](err); {
	case errors.Is(err, client.ErrNotSettled):
		return "could not settle the actual cost, so the reserved cost stays counted", err
	case err == nil, e != nil && e.Code == contract.Gone: // a worker has finished the run before its 202 was sent
		return "", nil
	}
	return "could not yet release a run's lease or settle its cost: the run may stay counted until the lease expires", err
}

// Cancel notes that the request was never served, so that Settle gives back what it has reserved.
// As always, a further key keeps a cost or meters of its own.
func (t *Ticket) Cancel() {
	if t == nil {
		return
	}
	t.SetCost(0)
	for name := range t.checks[0].Meters.All() {
		t.SetMeter(name, 0)
	}
}

func (t *Ticket) release(status int) error {
	if len(t.grants) != 1+len(t.also) { // a Limiter that fails open need not list the keys
		return nil
	}
	t.mu.Lock()
	cost, used := t.cost, client.MetersOf(t.used)
	t.mu.Unlock()
	further := t.grants[1:]
	if cost == nil && used == (client.Meters{}) {
		return errors.Join(finish(t.ctx, t.Lease(), status), client.AllGrant{Each: further}.Release(t.ctx))
	}
	// A further key keeps a cost or meters of its own. These groups are named for what is settled.
	var both, onlyCost, onlyMeters, neither client.AllGrant
	for i, grant := range further {
		group := &neither
		switch sameCost, sameMeters := t.also[i].Cost == nil, t.also[i].Meters == (client.Meters{}); {
		case sameCost && sameMeters:
			group = &both
		case sameCost:
			group = &onlyCost
		case sameMeters:
			group = &onlyMeters
		}
		group.Each = append(group.Each, grant)
	}
	both.Each = append(both.Each, t.grants[0])
	return errors.Join(
		both.SettleMeters(t.ctx, cost, used),
		onlyCost.SettleMeters(t.ctx, cost, client.Meters{}),
		onlyMeters.SettleMeters(t.ctx, nil, used),
		neither.Release(t.ctx),
	)
}

// finish gives up the lease of a request that was answered with status. After 202 it leaves the
// slot to a worker in another process.
func finish(ctx context.Context, lease *client.Lease, status int) error {
	if status == http.StatusAccepted {
		return lease.Detach(ctx)
	}
	return lease.Release(ctx)
}
