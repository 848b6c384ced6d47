package limiter

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"time"
)

// Limits of token buckets and fixed windows.
const (
	MaxBurst = MaxLimit / 5 // units
	MinFill  = time.Millisecond
	MaxFill  = 9 * oneDay // how long an empty bucket may take to fill
	// FixedCycle is what the period of a fixed window must divide, so that its periods begin at the same
	// times every day.
	FixedCycle = 12 * time.Hour
)

// A Kind says how a window that is not a calendar window counts. The zero value is a sliding window.
// A list of windows with another Kind has one such window, and may have calendar windows too.
type Kind struct {
	// Refill makes the window a token bucket, which starts full and refills continuously at this rate.
	// The window must be a result of [Rate.Bucket].
	Refill Rate
	// Fixed makes the whole limit return at each multiple of the period on the clock of TierSpec.Zone: see
	// [Table.SetWallClock].
	Fixed bool
}

// IsBucket reports whether k is that of a token bucket.
func (k Kind) IsBucket() bool { return k.Refill != Rate{} }

// IsSliding reports whether k is the zero value.
func (k Kind) IsSliding() bool { return k == Kind{} }

// A Rate is the speed at which a token bucket refills.
type Rate struct {
	Units uint32        // 1 to MaxLimit
	Per   time.Duration // MinPer to MaxPer in whole milliseconds
}

// Bucket returns the window of a token bucket that holds burst units and refills at r. Its Limit is the
// burst. Its Per is how long the empty bucket takes to fill, rounded up to a millisecond. Per is 0 if that
// takes less than MinFill, and MaxPer if it takes longer than that: NewTier rejects both.
func (r Rate) Bucket(burst uint32) Window {
	units := uint64(r.Units)
	high, scaled := bits.Mul64(uint64(burst), uint64(r.Per.Milliseconds()))
	switch {
	case high > 0 || scaled >= units*uint64(MaxPer.Milliseconds()):
		return Window{burst, MaxPer}
	case scaled < units:
		return Window{burst, 0}
	}
	return Window{burst, time.Duration((scaled+units-1)/units) * time.Millisecond}
}

// Kind says whether the tier's rate limit is a sliding window, a token bucket or a fixed window. It doesn't
// apply to calendar windows, and each meter has its own.
func (t *Tier) Kind() Kind { return t.spec.Kind }

// KindOf returns the kind of w, one of the tier's own windows. It is zero for a calendar window.
func (t *Tier) KindOf(w Window) Kind {
	if w.IsCalendar() {
		return Kind{}
	}
	return t.spec.Kind
}

// validateList checks what k requires of a list of windows as a whole.
func (k Kind) validateList(windows []Window) error {
	if k.IsSliding() {
		return nil
	}
	if k.Fixed && k.IsBucket() {
		return errors.New("kind: a window can't be both a token bucket and fixed")
	}
	if n := len(slices.DeleteFunc(slices.Clone(windows), Window.IsCalendar)); n != 1 {
		return fmt.Errorf("windows: %d are not calendar windows, must be 1 for a token bucket or a fixed window", n)
	}
	return nil
}

// validate is Window.validate for a window in a list of this kind.
func (k Kind) validate(w Window) error {
	if k.IsBucket() && !w.IsCalendar() {
		return k.Refill.validateBucket(w)
	}
	if err := w.validate(); err != nil {
		return err
	}
	if k.Fixed && !w.IsCalendar() && FixedCycle%w.Per != 0 {
		return fmt.Errorf("per is %v, must divide %v for a fixed window", FormatPeriod(w.Per), FormatPeriod(FixedCycle))
	}
	return nil
}

func (r Rate) validateBucket(w Window) error {
	refill := Window{r.Units, r.Per}
	if err := refill.validate(); err != nil {
		return fmt.Errorf("refill: %w", err)
	}
	switch {
	case refill.IsCalendar():
		return errors.New("refill: per must not be a calendar period")
	case w.Limit < 1 || w.Limit > MaxBurst:
		return fmt.Errorf("burst is %d, must be from 1 to %d", w.Limit, MaxBurst)
	case w != r.Bucket(w.Limit):
		return errors.New("the window of a token bucket must be a result of Rate.Bucket")
	case w.Per < MinFill || w.Per > MaxFill:
		return fmt.Errorf("an empty bucket must take from %v to %v to fill", FormatPeriod(MinFill), FormatPeriod(MaxFill))
	}
	return nil
}
