package limiter

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// Bounds of a tier.
const (
	MaxWindows    = 4
	MaxLimit      = 1_000_000_000 // units a window
	MinPer        = 10 * time.Millisecond
	MaxPer        = 30 * 24 * time.Hour
	MaxConcurrent = 100_000 // runs a key
	MaxTierName   = 64      // bytes

	// fineLimit is the largest limit whose hits are kept by the millisecond.
	// Beyond it a thousandth of the window is fine enough, and bounds memory.
	fineLimit = 10_000
	// fineQuota is fineLimit for windows of more than an hour. A history of so many entries stays exact.
	fineQuota = enoughEntries

	// maxQuantum is the length of the longest tick in milliseconds.
	maxQuantum = int64(MaxPer/time.Millisecond) / 1000

	// DefaultRunRetryHint is what a denied run is told to wait at most.
	DefaultRunRetryHint = 5 * time.Second
)

// A Window is a limit of Limit units in any period of length Per, wherever the period begins. It is not tied
// to clock minutes. With CalendarDay or CalendarMonth as Per, it is a limit for each day or month instead.
// A [Kind] can make it a token bucket or a fixed window.
type Window struct {
	Limit uint32        // 1 to MaxLimit units
	Per   time.Duration // MinPer to MaxPer in whole milliseconds, CalendarDay or CalendarMonth
}

// quantum returns the length in milliseconds of the ticks that this window needs: 1 for limits up to
// fineLimit or fineQuota, otherwise a thousandth of the period. Hits of one tick are not told apart and count as if they
// had come at its end: a hit leaves the window up to one quantum late, never early.
func (w Window) quantum() int64 {
	if w.Limit <= fineQuota || w.Limit <= fineLimit && w.Per <= time.Hour {
		return 1
	}
	return max(1, w.Per.Milliseconds()/1000)
}

// validate returns nil if the window is within the bounds of a tier, otherwise an error that names the field
// and its range.
func (w Window) validate() error {
	switch {
	case w.Limit < 1 || w.Limit > MaxLimit:
		return fmt.Errorf("limit is %d, must be from 1 to %d", w.Limit, MaxLimit)
	case w.IsCalendar():
	case w.Per < MinPer || w.Per > MaxPer:
		return fmt.Errorf("per is %v, must be from %v to %v", FormatPeriod(w.Per), FormatPeriod(MinPer), FormatPeriod(MaxPer))
	case w.Per%time.Millisecond != 0:
		return fmt.Errorf("per is %v, must be whole milliseconds", w.Per)
	}
	return nil
}

// A TierSpec says what a tier allows. NewTier makes a Tier of it.
type TierSpec struct {
	Name       string        // 1 to MaxTierName bytes
	Windows    []Window      // up to MaxWindows; a request must fit all of them
	Concurrent uint32        // runs at a time, 0 (no runs) to MaxConcurrent
	MaxBody    int64         // bytes of upload that a gateway lets through; 0: not limited
	RetryHint  time.Duration // longest wait told to a denied run; 0: DefaultRunRetryHint
	Shadow     bool          // its limits deny nothing: see [Tier.Shade]
	Variant    string        // tells tiers of one name apart; "": the tier itself
	Meters     []MeterSpec   // up to MaxTierMeters, each with another name

	Kind       Kind            // of Windows
	MeterKinds map[string]Kind // by name, of the Meters whose windows don't slide
	Zone       *time.Location  // of the calendar windows and fixed windows of the tier and its meters; nil: UTC

	UnlimitedRuns bool     // Concurrent is ignored: see [Tier.UnlimitedRuns]
	Excluded      []string // meters that no call may name; none of them may be in Meters

	// PeriodsOnly keeps the tier's units out of the key's history, so that the other windows of the same key
	// don't see them. It applies to the requests, and to each meter, if these have only calendar windows.
	PeriodsOnly bool
}

// A Tier is a named policy, checked and ready to decide by. It is immutable and may be shared.
type Tier struct {
	spec     TierSpec
	windows  [MaxWindows]window
	n        int
	quantum  int64  // ms: the finest of the sliding windows
	longest  int64  // ms: for how long the key's own history is kept
	plainPer int64  // ms: the period of the only window, if that slides; otherwise noPer
	minLimit uint32 // the least limit of the windows: no cost above it can pass
	maxLimit uint32 // how many units a history must keep: the largest limit, or more for a bucket
	half     *Tier  // the same with half of each limit, rounded up
	ref      string
	meters   []*Tier  // sorted by name
	meter    string   // if this is a meter of another tier: its name, and
	shift    Identity // see meterShift

	reach    int64   // ms: for how long a hit affects the sliding windows or the bucket
	bucket   *bucket // nil unless one of the windows is a token bucket
	fixedPer int64   // ms: the period of the fixed window; 0: there is none
	zone     *zone   // nil for UTC, and without calendar windows or a fixed window

	hasCalendar  bool                 // one of the windows is a calendar window
	anyCalendar  bool                 // the same, with the windows of the meters
	periodsOnly  bool                 // see TierSpec.PeriodsOnly
	renewsOn     uint8                // the day on which months begin
	calendarTick [calendarUnits]int64 // ms: the quantum of the windows with each unit; 0: there is none
	fastPart     *Tier                // for checkCalendarFast: see withoutCalendar
	renewals     *renewals            // nil: neither the tier nor a meter has a CalendarMonth
	quota        Quota                // see WithQuota
	quotas       *quotaVariants       // shared by all variants of the tier; nil if renewals is

	class   Class
	classes *classVariants // caches the results of For
}

// A window is a Window in the units that decisions are made in.
type window struct {
	limit uint32
	kind  windowKind
	unit  calendarUnit // of a calendar window
	per   int64        // ms; of a bucket its fill time, and 0 for a calendar window
}

type windowKind uint8

const (
	slidingWindow windowKind = iota
	bucketWindow
	fixedWindow
	calendarWindow
)

// noPer equals no retention, which keeps other tiers off the fast path of a single sliding window.
const noPer = -1

func (w window) isCalendar() bool { return w.kind == calendarWindow }

// NewTier checks spec and returns its tier, or an error that names the wrong field and its range. It copies
// spec.Windows, and takes DefaultRunRetryHint if RetryHint is 0.
func NewTier(spec TierSpec) (*Tier, error) {
	meters, longestName := spec.Meters, MaxTierName
	if spec.Meters = nil; len(meters) > 0 || spec.Variant != "" { // a variant may have left out the meters
		longestName = MaxLimitsName
	}
	if spec.Name == "" || len(spec.Name) > longestName {
		return nil, fmt.Errorf("name has %d bytes, must have 1 to %d", len(spec.Name), longestName)
	}
	if spec.UnlimitedRuns {
		spec.Concurrent = MaxConcurrent
	}
	spec.MeterKinds, spec.Excluded = maps.Clone(spec.MeterKinds), slices.Sorted(slices.Values(spec.Excluded))
	maps.DeleteFunc(spec.MeterKinds, func(_ string, k Kind) bool { return k.IsSliding() })
	t, err := newTier(spec)
	if err != nil {
		return nil, err
	}
	if err := t.addMeters(meters); err != nil {
		return nil, err
	}
	t.prepareRenewals()
	return t, nil
}

// newTier checks spec and returns its tier, or an error that names the wrong field and its range. It does not check spec.Name,
// and makes no meters: NewTier does both. It copies spec.Windows, and takes DefaultRunRetryHint if RetryHint is 0.
func newTier(spec TierSpec) (*Tier, error) {
	switch {
	case len(spec.Windows) > MaxWindows:
		return nil, fmt.Errorf("windows: there are %d, must be at most %d", len(spec.Windows), MaxWindows)
	case spec.Concurrent > MaxConcurrent:
		return nil, fmt.Errorf("concurrent is %d, must be from 0 to %d", spec.Concurrent, MaxConcurrent)
	case spec.MaxBody < 0:
		return nil, fmt.Errorf("max_body is %d, must not be negative", spec.MaxBody)
	case spec.RetryHint < 0:
		return nil, fmt.Errorf("retry hint is %v, must not be negative", spec.RetryHint)
	}
	if err := spec.Kind.validateList(spec.Windows); err != nil {
		return nil, err
	}
	if spec.RetryHint == 0 {
		spec.RetryHint = DefaultRunRetryHint
	}
	spec.Windows = append([]Window(nil), spec.Windows...)
	t := &Tier{spec: spec, n: len(spec.Windows), minLimit: MaxLimit, ref: spec.Name, renewsOn: 1}
	t.class, t.classes = ClassCustomer, new(classVariants)
	if spec.Variant != "" {
		t.ref += "~" + spec.Variant
	}
	for i, w := range spec.Windows {
		if err := spec.Kind.validate(w); err != nil {
			return nil, fmt.Errorf("windows[%d]: %w", i, err)
		}
		t.addWindow(i, w)
	}
	t.periodsOnly = spec.PeriodsOnly && t.longest == 0 && t.bucket == nil
	// A key's own history counts its hits even if no sliding window reads them, and needs a valid retention.
	t.quantum, t.longest = max(t.quantum, 1), slidingRetention(t.longest)
	if t.plainPer = noPer; t.n == 1 && t.windows[0].kind == slidingWindow {
		t.plainPer = t.windows[0].per
	}
	if spec.Kind.IsSliding() {
		t.reach = t.longest
	}
	if t.hasCalendar || t.fixedPer > 0 {
		t.zone = newZone(spec.Zone)
	}
	t.half, t.fastPart = t.halved(), t.withoutCalendar()
	return t, nil
}

// slidingRetention returns the valid retention that is nearest to ms, for a record that is not a period record.
func slidingRetention(ms int64) int64 {
	if ms = min(max(ms, MinPer.Milliseconds()), MaxPer.Milliseconds()); isPeriodRetention(ms) {
		ms++
	}
	return ms
}

// addWindow makes w, which is valid, window i of a new tier.
func (t *Tier) addWindow(i int, w Window) {
	t.minLimit, t.maxLimit = min(t.minLimit, w.Limit), max(t.maxLimit, w.Limit)
	switch per := w.Per.Milliseconds(); {
	case w.IsCalendar():
		t.addCalendarWindow(i, w)
	case t.spec.Kind.IsBucket():
		t.setBucket(i, t.spec.Kind.Refill, w.Limit)
		t.maxLimit = max(t.maxLimit, t.bucket.mostUnits())
	case t.spec.Kind.Fixed:
		t.windows[i] = window{limit: w.Limit, kind: fixedWindow, per: per}
		t.fixedPer, t.quantum = per, w.quantum()
		t.longest = longestFixedPeriod(per, t.spec.Zone) + skewOf(per).ceilMillis()
	default:
		t.windows[i] = window{limit: w.Limit, per: per}
		t.longest = max(t.longest, per)
		if t.quantum == 0 || w.quantum() < t.quantum {
			t.quantum = w.quantum()
		}
	}
}

// setBucket makes window i a token bucket.
func (t *Tier) setBucket(i int, refill Rate, burst uint32) {
	t.bucket = newBucket(refill, burst)
	t.spec.Kind.Refill, t.spec.Windows[i] = refill, refill.Bucket(burst)
	t.windows[i] = window{limit: burst, kind: bucketWindow, per: t.bucket.fill}
	t.longest, t.reach = t.bucket.retention, t.bucket.fill
}

// Spec returns a spec from which NewTier makes a tier with the limits of t. It doesn't have the renewal
// day. t must not be a meter. The caller owns the spec's Meters and MeterKinds, but no list of windows.
func (t *Tier) Spec() TierSpec {
	spec := t.spec
	spec.MeterKinds = maps.Clone(spec.MeterKinds)
	for _, m := range t.meters {
		spec.Meters = append(spec.Meters, MeterSpec{m.meter, m.spec.Windows})
	}
	return spec
}

// LargestLimit returns how many units a history must keep for the tier's windows, for Config.LargestLimit.
// That is the largest of their limits, or more for a token bucket.
func (t *Tier) LargestLimit() uint32 { return t.maxLimit }

// halved returns a copy of the tier in which each window has half its limit, rounded up. A bucket also refills at half its
// rate. Periods, quantum and Concurrent stay as they are. Decisions use it while a partition may lack history, see Doubt. t must
// be complete but for half, which the caller sets to the result. Meters are not halved: each has its own half.
func (t *Tier) halved() *Tier {
	h := *t
	h.minLimit, h.maxLimit = halfOf(h.minLimit), halfOf(h.maxLimit)
	h.spec.Windows = append([]Window(nil), h.spec.Windows...)
	for i, w := range t.windows[:t.n] {
		h.windows[i].limit, h.spec.Windows[i].Limit = halfOf(w.limit), halfOf(w.limit)
		if refill := t.spec.Kind.Refill; w.kind == bucketWindow {
			h.setBucket(i, Rate{halfOf(refill.Units), refill.Per}, halfOf(w.limit))
			h.longest = max(h.longest, t.longest)
		}
	}
	return &h
}

func halfOf(limit uint32) uint32 { return limit - limit/2 }

// Retention returns for how long the tier has a key's history kept, if no lease needs it for longer.
func (t *Tier) Retention() time.Duration { return time.Duration(millis(t.longest)) }

// Longest returns the longest period of the tier's windows. That of a calendar window is one day, or 31.
// That of a token bucket is the time that it takes to fill. That of a fixed window allows for a change of
// the clocks.
func (t *Tier) Longest() (longest time.Duration) {
	if t.fixedPer > 0 {
		longest = time.Duration(millis(longestFixedPeriod(t.fixedPer, t.spec.Zone)))
	}
	for _, w := range t.spec.Windows {
		longest = max(longest, w.Per.Truncate(time.Millisecond))
	}
	return longest
}

// Name returns the tier's name.
func (t *Tier) Name() string { return t.spec.Name }

// Ref returns the name by which nodes refer to the tier: its Name, followed by ~ and its Variant if it has
// one. Only nodes call it.
func (t *Tier) Ref() string { return t.ref }

// Windows returns the tier's windows. The tier owns the slice: the caller must not change it.
func (t *Tier) Windows() []Window { return t.spec.Windows }

// Concurrent returns how many live leases a key of this tier may have; 0: none.
func (t *Tier) Concurrent() uint32 { return t.spec.Concurrent }

// MaxBody returns how many bytes of upload a gateway lets through; 0 means no limit. The engine does not use
// it.
func (t *Tier) MaxBody() int64 { return t.spec.MaxBody }

// RetryHint returns the longest wait that a denied run is told, before RunRetryAfter varies it.
func (t *Tier) RetryHint() time.Duration { return t.spec.RetryHint }

// RunRetryAfter returns how long to tell a run to wait that was denied because all slots are taken. This is a
// hint: a run may end at any time.
//
// freesIn is when a slot will be free for certain, 0 if that is unknown (Grant.FreesIn). The wait is freesIn,
// but no more than the tier's RetryHint, multiplied by 0.8 to 1.2 according to u, a random number from [0,
// 1): so clients do not all come back together. It is whole milliseconds, rounded up, and at least a second.
func (t *Tier) RunRetryAfter(freesIn time.Duration, u float64) time.Duration {
	wait := t.spec.RetryHint
	if freesIn > 0 {
		wait = min(wait, freesIn)
	}
	wait = time.Duration(float64(wait) * (0.8 + 0.4*u))
	return max(time.Second, roundUp(wait))
}

// Limit returns the smallest limit of the tier's windows, in units: what remains for a key that was never
// seen. It is MaxLimit if the tier has no windows, because any cost can pass then.
func (t *Tier) Limit() uint32 { return t.minLimit }
