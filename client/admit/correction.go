package admit

import (
	"maps"
	"slices"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// A settlement is what a Ticket has noted about a request's real usage.
type settlement struct {
	also []client.CheckRequest
	cost *uint32
	used map[string]uint32
	free []string // the meters that are given back
}

// settlement returns what t has noted so far. It is valid while t.mu is held.
func (t *Ticket) settlement() settlement { return settlement{also: t.also, cost: t.cost, used: t.used} }

// of returns the units that stay counted for the key with this index, which has reserved so many. unit
// is a meter or contract.Requests. A further key keeps a cost or meters of its own.
func (s settlement) of(key int, unit string, reserved uint32) uint32 {
	switch used, isNoted := s.used[unit]; {
	case unit == contract.Requests:
		if s.cost != nil && (key == 0 || s.also[key-1].Cost == nil) {
			return *s.cost
		}
	case key > 0 && s.also[key-1].Meters != client.Meters{}:
	case slices.Contains(s.free, unit):
		return 0
	case isNoted:
		return used
	}
	return reserved
}

// Corrected returns v with the counts that the nodes will have once the request is settled, as far as
// its Ticket knows them by now. status is the one by which its ChargeRule will judge the response, or 0
// if the response is paid for anyway. The result is only for showing limits.
func (v *Verdict) Corrected(status int) Verdict {
	t := v.ticket
	if t == nil || !v.Decided {
		return *v
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.settlement()
	if status != 0 && t.charge != nil && !t.charge.Charges(status) {
		s.free = t.charge.Meters
	}
	if s.cost == nil && len(s.used) == 0 && len(s.free) == 0 {
		return *v
	}
	checks, each := v.decisions()
	for i := range each {
		if each[i].Allowed = true; !each[i].Shadow || v.WouldDeny == nil { // otherwise nothing was counted
			s.correct(&each[i], i, &checks[i])
		}
	}
	corrected := *v
	corrected.ticket, corrected.each, corrected.Decision = nil, each, client.AllDecision{Each: each}.Tightest()
	return corrected
}

// correct applies the settlement to d, the decision about check, which is the key with this index.
func (s settlement) correct(d *client.Decision, key int, check *client.CheckRequest) {
	requests := requestsOf(d)
	requests = withExcess(requests, int64(s.of(key, contract.Requests, *check.Cost))-int64(*check.Cost), d.Shadow)
	d.Limit, d.Remaining, d.Reset, d.ResetAt, d.Windows = requests.Limit, requests.Remaining, requests.Reset, requests.ResetAt, requests.Windows
	d.Meters = maps.Clone(d.Meters)
	for name, reserved := range check.Meters.All() {
		if state, ok := d.Meters[name]; ok {
			d.Meters[name] = withExcess(state, int64(s.of(key, name, reserved))-int64(reserved), d.Shadow)
		}
	}
}

// requestsOf returns the state of the request windows in the form of a meter's.
func requestsOf(d *client.Decision) client.MeterState {
	return client.MeterState{Limit: d.Limit, Remaining: d.Remaining, Reset: d.Reset, ResetAt: d.ResetAt, Windows: d.Windows}
}

// windowsOf returns the windows of a meter. If the nodes haven't listed them, it returns the one with
// the fewest units left, without its Per. The caller must not change the result.
func windowsOf(m *client.MeterState) []client.WindowState {
	if len(m.Windows) > 0 || m.Limit == 0 {
		return m.Windows
	}
	return []client.WindowState{{Limit: m.Limit, Used: m.Limit - m.Remaining, Remaining: m.Remaining, Reset: m.Reset, EndsAt: m.ResetAt}}
}

// withExcess returns m with so many more units counted, or fewer if excess is negative.
func withExcess(m client.MeterState, excess int64, shadow bool) client.MeterState {
	if excess == 0 || m.Limit == 0 {
		return m
	}
	windows := slices.Clone(windowsOf(&m))
	for i := range windows {
		w := &windows[i]
		addUnits(w, excess)
		if i == 0 || w.Remaining < m.Remaining || w.Remaining == m.Remaining && w.Reset > m.Reset {
			m.Limit, m.Remaining, m.Reset, m.ResetAt = w.Limit, w.Remaining, w.Reset, w.EndsAt
		}
	}
	if m.Remaining == m.Limit || shadow && m.Remaining == 0 { // nobody has to wait
		m.Reset, m.ResetAt = 0, time.Time{}
	}
	if len(m.Windows) > 0 {
		m.Windows = windows
	}
	return m
}

// addUnits counts more units in w, or gives some back.
func addUnits(w *client.WindowState, units int64) {
	limit, used := int64(w.Limit), max(0, int64(w.Used)+units)
	w.Used, w.Remaining = uint32(used), uint32(max(0, min(int64(w.Remaining)-units, limit-used)))
	switch {
	case !w.EndsAt.IsZero():
	case used == 0:
		w.Reset = 0
	case used > limit && w.Refill.Units > 0:
		w.Reset = time.Duration(min(float64(used-limit+1)*float64(w.Refill.Per)/float64(w.Refill.Units), float64(maxWait)))
	case used > limit: // only the nodes know when enough units leave, but after a whole period all have
		w.Reset = max(w.Reset, w.Per)
	}
}

// maxWait is the longest wait that the nodes report for a token bucket.
const maxWait = 30 * 24 * time.Hour
