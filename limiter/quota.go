package limiter

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// QuotaRequests is the name by which a [Quota] refers to the tier's own windows, rather than to a meter.
const QuotaRequests = "requests"

// A Quota has monthly limits that replace those of a tier for one customer. The zero value replaces
// nothing. Quotas can be compared with ==.
type Quota struct {
	text string // see String
}

// NewQuota returns the quota with these limits. The keys are QuotaRequests and the names of meters.
// The error names the limit that is invalid. The result shares no memory with the names.
func NewQuota(limits map[string]uint32) (Quota, error) {
	if len(limits) > MaxTierMeters+1 {
		return Quota{}, fmt.Errorf("has %d limits, must have at most %d", len(limits), MaxTierMeters+1)
	}
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		if name == "" || len(name) > MaxTierName || strings.ContainsAny(name, ",=") {
			return Quota{}, fmt.Errorf("each name must be %s or the name of a meter", QuotaRequests)
		}
		if limit := limits[name]; limit < 1 || limit > MaxLimit {
			return Quota{}, fmt.Errorf("a limit is %d, must be from 1 to %d", limit, MaxLimit)
		}
		text = fmt.Appendf(text, ",%s=%d", name, limits[name])
	}
	return Quota{strings.TrimPrefix(string(text), ",")}, nil
}

// ParseQuota is the inverse of [Quota.String], and returns false for any other text. It allocates
// nothing, so the result shares the memory of text.
func ParseQuota(text string) (Quota, bool) {
	if text == "" {
		return Quota{}, true
	}
	previous, count := "", 0
	for pair := range strings.SplitSeq(text, ",") {
		name, digits, _ := strings.Cut(pair, "=")
		limit, err := strconv.ParseUint(digits, 10, 32)
		if count++; err != nil || digits[0] == '0' || limit > MaxLimit || name <= previous || len(name) > MaxTierName || count > MaxTierMeters+1 {
			return Quota{}, false
		}
		previous = name
	}
	return Quota{text}, true
}

// String returns the limits sorted by name, as in "requests=150000,tokens=9000000".
func (q Quota) String() string { return q.text }

// All yields the names and their limits, sorted by name.
func (q Quota) All() iter.Seq2[string, uint32] {
	return func(yield func(string, uint32) bool) {
		for rest := q.text; rest != ""; {
			var pair string
			pair, rest, _ = strings.Cut(rest, ",")
			name, digits, _ := strings.Cut(pair, "=")
			limit, _ := strconv.ParseUint(digits, 10, 32) // NewQuota wrote them
			if !yield(name, uint32(limit)) {
				return
			}
		}
	}
}

// Without returns q without its limits for these names.
func (q Quota) Without(names []string) Quota {
	if q.text == "" || len(names) == 0 {
		return q
	}
	pairs := slices.DeleteFunc(strings.Split(q.text, ","), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return slices.Contains(names, name)
	})
	return Quota{strings.Join(pairs, ",")}
}

// Quota returns the argument of [Tier.WithQuota] that made t or the tier whose meter t is, or zero.
func (t *Tier) Quota() Quota { return t.quota }

// HasWindow reports whether the tier's own windows (name is QuotaRequests), or those of the meter
// with that name, include the calendar window per.
func (t *Tier) HasWindow(name string, per time.Duration) bool {
	if name != QuotaRequests {
		t = t.Meter(name)
	}
	return t != nil && slices.ContainsFunc(t.spec.Windows, func(w Window) bool { return w.Per == per })
}

// WithQuota returns the tier with the limits of q in its CalendarMonth windows, in place of any
// earlier quota. It ignores limits without such a window, which [Tier.HasWindow] finds. t must not be
// a meter.
//
// The result has the same Name and Ref, so whoever sends the Ref to another node must also send the
// quota. WithQuota allocates nothing for a quota that was used recently.
func (t *Tier) WithQuota(q Quota) *Tier {
	if q == t.quota || t.renewals == nil {
		return t
	}
	if q == (Quota{}) {
		return t.quotas.plain.RenewingOn(int(t.renewsOn))
	}
	return t.quotas.variant(q).RenewingOn(int(t.renewsOn))
}

// newWithQuota returns a new tier like t, which NewTier has made, with the limits of q.
func (t *Tier) newWithQuota(q Quota) *Tier {
	q.text = strings.Clone(q.text) // it may be part of a message
	limits := maps.Collect(q.All())
	spec := t.Spec()
	spec.Windows = withMonthlyLimit(spec.Windows, limits[QuotaRequests])
	for i, m := range spec.Meters {
		spec.Meters[i].Windows = withMonthlyLimit(m.Windows, limits[m.Name])
	}
	variant, _ := NewTier(spec) // t is valid, and so are the limits
	variant.quota, variant.quotas = q, t.quotas
	for _, m := range variant.meters {
		m.quota = q
	}
	return variant
}

// withMonthlyLimit returns a copy of windows in which each CalendarMonth has the limit, unless that is 0.
func withMonthlyLimit(windows []Window, limit uint32) []Window {
	windows = slices.Clone(windows)
	for i := range windows {
		if windows[i].Per == CalendarMonth && limit > 0 {
			windows[i].Limit = limit
		}
	}
	return windows
}

// quotaVariants caches the variants of one tier for the quotas that were used recently. A variant is in
// one of quotaWays slots, so that two quotas with the same hash don't keep evicting each other.
//
// The cache holds about 16,000 variants. Each takes about 4 KB, however many customers have its quota.
type quotaVariants struct {
	plain     *Tier                      // without a quota, renewing on the 1st
	slots     atomic.Pointer[quotaSlots] // nil until a quota is used
	evictions atomic.Uint32              // chooses the slot for the next one
}

const (
	quotaSets = 2039 // a prime, which mixes the hash
	quotaWays = 8
)

type quotaSlots [quotaSets][quotaWays]atomic.Pointer[Tier]

// variant returns the plain tier with the limits of q.
func (v *quotaVariants) variant(q Quota) *Tier {
	if v.slots.Load() == nil {
		v.slots.CompareAndSwap(nil, new(quotaSlots))
	}
	set := &v.slots.Load()[q.set()]
	for i := range set {
		if set[i].Load() == nil {
			set[i].CompareAndSwap(nil, v.plain.newWithQuota(q))
		}
		if t := set[i].Load(); t.quota == q {
			return t
		}
	}
	t := v.plain.newWithQuota(q)
	set[v.evictions.Add(1)%quotaWays].Store(t)
	return t
}

// set returns the index of q's set in quotaSlots.
func (q Quota) set() uint32 {
	var hash uint32
	for _, c := range []byte(q.text) {
		hash = (hash ^ uint32(c)) * 16777619
	}
	return hash % quotaSets
}
