package limiter

import (
	"sort"
	"sync/atomic"
	"time"
)

// A Boundary is the exact second at which a fixed window or a calendar window in a time zone starts
// again. The zero value means none.
type Boundary struct {
	Unix   uint32 // seconds since the start of 1970 in UTC
	Offset int32  // how many seconds the window's time zone is ahead of UTC then
}

// IsZero reports whether b is the zero value.
func (b Boundary) IsZero() bool { return b == Boundary{} }

// Time returns b in a location with its offset. That is never time.UTC, even if the offset is 0.
func (b Boundary) Time() time.Time {
	return time.Unix(int64(b.Unix), 0).In(time.FixedZone("", int(b.Offset)))
}

// Zone returns the time zone of the calendar windows and fixed windows of the tier and its meters. nil means UTC.
func (t *Tier) Zone() *time.Location { return t.spec.Zone }

// A zone says when the days of a time zone begin, and when its clocks change. It is safe for concurrent use.
type zone struct {
	location *time.Location
	// starts caches the days around the present, which take long to look up. Each item is a packed dayStart.
	starts [64]atomic.Uint64
	change atomic.Pointer[clockChange] // the latest result of changeNear
}

// newZone returns nil, which stands for UTC, if location is nil.
func newZone(location *time.Location) *zone {
	if location == nil {
		return nil
	}
	return &zone{location: location}
}

const daySeconds = int64(oneDay / time.Second)

// start returns the first second of the local date d.
func (z *zone) start(d Date) (unix int64, offset int32) {
	item := &z.starts[int(d)%len(z.starts)]
	cached := dayStart(item.Load())
	if cached.date() != d || cached == 0 {
		cached = z.lookUp(d)
		item.Store(uint64(cached))
	}
	return int64(d)*daySeconds + cached.lead(), cached.offset()
}

// lookUp finds the first second whose local date is d or later. That is 01:00 if the clocks skip midnight,
// and the first midnight if they repeat it.
func (z *zone) lookUp(d Date) dayStart {
	midnight := int64(d) * daySeconds
	start := midnight - z.offsetAt(midnight+daySeconds)
	byOldOffset := midnight - z.offsetAt(midnight-daySeconds)
	hasBegun := func(unix int64) bool { return unix+z.offsetAt(unix) >= midnight }
	if !hasBegun(start) || byOldOffset < start && hasBegun(byOldOffset) {
		start = byOldOffset
	}
	return packDayStart(d, start-midnight, z.offsetAt(start))
}

func (z *zone) offsetAt(unix int64) int64 {
	_, offset := time.Unix(unix, 0).In(z.location).Zone()
	return int64(offset)
}

// A clockChange is a change of a zone's offset, such as the start of daylight saving time.
type clockChange struct {
	day           int64 // the argument of changeNear
	unix          int64 // the first second with the new offset
	before, after int32 // seconds ahead of UTC; equal if there is no change
}

// changeNear returns the change on a day in UTC, counted from 1970, or on the day before or after it. No
// zone has two within three days.
func (z *zone) changeNear(day int64) *clockChange {
	if cached := z.change.Load(); cached != nil && cached.day == day {
		return cached
	}
	return z.findChange(day)
}

func (z *zone) findChange(day int64) *clockChange {
	const span = 3 * daySeconds
	from := (day - 1) * daySeconds
	before, after := z.offsetAt(from), z.offsetAt(from+span)
	elapsed := sort.Search(int(span), func(i int) bool { return z.offsetAt(from+int64(i)) == after })
	change := &clockChange{day, from + int64(elapsed), int32(before), int32(after)}
	z.change.Store(change)
	return change
}

// A dayStart has a date in 16 bits, and two signed numbers of seconds in 24 bits each: how long after 00:00
// UTC the day begins in a zone, and the zone's offset then.
type dayStart uint64

func packDayStart(d Date, lead, offset int64) dayStart {
	const mask = 1<<24 - 1
	return dayStart(d)<<48 | dayStart(lead&mask)<<24 | dayStart(offset&mask)
}

func (s dayStart) date() Date    { return Date(s >> 48) }
func (s dayStart) lead() int64   { return int64(s<<16) >> 40 }
func (s dayStart) offset() int32 { return int32(s<<8) >> 8 }
