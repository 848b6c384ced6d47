package statusz

import (
	"slices"
	"sync"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/metrics"
)

const (
	// SampleInterval is how often to call Rates.Sample.
	SampleInterval = 5 * time.Second
	// Span is how far back Rates remembers.
	Span = 10 * time.Minute
)

// counts are numbers of decisions by limiter.Reason. Index 0 is for those that were allowed.
type counts = [limiter.MaxReasons]uint64

// Rates remembers how many decisions a node made in the last ten minutes. It stores samples of the node's counters, and
// computes rates from their differences. The zero Rates is ready. It is safe for concurrent use.
type Rates struct {
	mu      sync.Mutex // guards samples
	samples []sample   // the oldest first
}

// A sample is the value of the counters at one time.
type sample struct {
	at    limiter.Instant
	all   counts
	tiers []metrics.Decisions // the same by tier; nil if the sample is older than the last minute
}

// Sample adds tiers, the totals of decisions since the node's start, and drops samples that are no longer needed. It locks r.mu.
// now must not be before that of the last call. Rates keeps tiers, so the caller must not change the slice afterwards.
func (r *Rates) Sample(now limiter.Instant, tiers []metrics.Decisions) {
	s := sample{at: now, tiers: tiers}
	for i := range tiers {
		for reason, n := range tiers[i].Count {
			s.all[reason] += n
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = append(r.samples, s)
	// Keep the samples of the span, and the last one before it: the first interval begins there.
	old := 0
	for old+1 < len(r.samples) && now.Sub(r.samples[old+1].at) >= Span {
		old++
	}
	r.samples = slices.Delete(r.samples, 0, old)
	for i := range r.minuteStartLocked() {
		r.samples[i].tiers = nil
	}
}

// minuteStartLocked returns the index of the sample with which the last minute begins. This is the newest that is a minute
// older than the last sample, or the first if none is. Samples may be 2.5 seconds early, as timers are not exact. The caller must
// hold r.mu, and there must be a sample.
func (r *Rates) minuteStartLocked() int {
	begin := len(r.samples) - 1
	for begin > 0 && r.samples[len(r.samples)-1].at.Sub(r.samples[begin].at) < time.Minute-SampleInterval/2 {
		begin--
	}
	return begin
}

// An interval is the time between two samples.
type interval struct {
	from, to time.Duration               // how long ago it began and ended
	rate     [limiter.MaxReasons]float64 // decisions per second, by limiter.Reason
}

// intervals returns the intervals between the samples, the oldest first. With fewer than two samples there are none. Their ages
// count back from now. It locks r.mu.
func (r *Rates) intervals(now limiter.Instant) []interval {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []interval
	for i := 1; i < len(r.samples); i++ {
		a, b := &r.samples[i-1], &r.samples[i]
		took := b.at.Sub(a.at)
		if took <= 0 {
			continue
		}
		of := interval{from: now.Sub(a.at), to: now.Sub(b.at)}
		for reason := range of.rate {
			of.rate[reason] = float64(b.all[reason]-a.all[reason]) / took.Seconds()
		}
		all = append(all, of)
	}
	return all
}

// lastMinute are the decisions of about the last minute, by tier.
type lastMinute struct {
	over  time.Duration // its real length: less than a minute after a start, more if samples were late
	ended time.Duration // how long ago the last sample was taken
	tiers []metrics.Decisions
}

// lastMinute returns the decisions of the minute before the last sample. Without a sample it returns the zero value. now only
// serves to compute m.ended. It locks r.mu.
func (r *Rates) lastMinute(now limiter.Instant) (m lastMinute) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.samples) == 0 {
		return m
	}
	begin, end := &r.samples[r.minuteStartLocked()], &r.samples[len(r.samples)-1]
	m.over, m.ended = end.at.Sub(begin.at), now.Sub(end.at)
	for _, d := range end.tiers {
		// A tier that the older sample does not have began at 0 after it.
		if i := slices.IndexFunc(begin.tiers, func(b metrics.Decisions) bool { return b.Tier == d.Tier }); i >= 0 {
			for reason, n := range begin.tiers[i].Count {
				d.Count[reason] -= n
			}
		}
		m.tiers = append(m.tiers, d)
	}
	return m
}
