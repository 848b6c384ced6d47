package metrics

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/internal/exporter"
	"github.com/overten/sluice/limiter"
)

// A UnitKind says how units of a meter were named. A node that gets a release does not know what the lease had reserved. So the two are
// counted apart, and no counter pretends to be what the windows hold.
type UnitKind uint8

// The kinds.
const (
	Checked  UnitKind = iota // by a check that was allowed
	Reserved                 // by an acquisition that was granted
	Settled                  // by a release
	unitKinds
)

var unitKindNames = [unitKinds]string{"checked", "reserved", "settled"}

// A Meter has the counters of one meter in one tier. It is safe for concurrent use.
type Meter struct {
	name string
	next *Meter // of the same tier
	_    [40]byte
	each [stripes]struct {
		units   [unitKinds]atomic.Uint64
		denials atomic.Uint64
		_       [32]byte // fills the cache line
	}
}

// Add counts units.
func (m *Meter) Add(s Stripe, kind UnitKind, units limiter.Cost) {
	m.each[s%stripes].units[kind].Add(uint64(units))
}

// Denied counts a call that the meter has denied.
func (m *Meter) Denied(s Stripe) { m.each[s%stripes].denials.Add(1) }

// FindMeter returns the counters of the meter with this name, nil if there are none yet.
func (t *Tier) FindMeter(name string) *Meter { return t.meters.Load().find(name) }

// find returns the first of the list from m on that has this name; m and the result may be nil.
func (m *Meter) find(name string) *Meter {
	for m != nil && m.name != name {
		m = m.next
	}
	return m
}

// Meter returns the counters of the meter with this name, and makes them at the first call. They are never removed. It is safe
// for concurrent use, and keeps name.
func (t *Tier) Meter(name string) *Meter {
	for {
		first := t.meters.Load()
		if m := first.find(name); m != nil {
			return m
		}
		t.meters.CompareAndSwap(first, &Meter{name: name, next: first})
	}
}

var (
	meterUnitsDesc = prometheus.NewDesc("sluice_meter_units_total",
		"Meter units, by kind: `checked` (used by allowed checks), `reserved` (by leases) or `settled` (on release). Total "+
			"usage is checked plus settled, which misses work whose real cost was never reported.",
		[]string{"tier", "meter", "kind"}, nil)
	meterDenialsDesc = prometheus.NewDesc("sluice_meter_denials_total",
		"Checks and acquisitions that were denied by a meter's limit.", []string{"tier", "meter"}, nil)
)

// collectMeters sends the counts of the meters that calls of the tier have named.
func (t *Tier) collectMeters(to chan<- prometheus.Metric, tier string) {
	for m := t.meters.Load(); m != nil; m = m.next {
		for kind, name := range unitKindNames {
			to <- exporter.Counter(meterUnitsDesc, sumStripes(func(s Stripe) *atomic.Uint64 { return &m.each[s].units[kind] }), tier, m.name, name)
		}
		to <- exporter.Counter(meterDenialsDesc, sumStripes(func(s Stripe) *atomic.Uint64 { return &m.each[s].denials }), tier, m.name)
	}
}
