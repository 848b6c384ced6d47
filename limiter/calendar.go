package limiter

import "time"

// These values of Window.Per make a calendar window, whose whole limit returns at midnight: 00:00 UTC,
// or that of TierSpec.Zone. Each is a nanosecond longer than a usual day or its longest month, so no sliding
// window has the same value.
const (
	CalendarDay   = oneDay + 1
	CalendarMonth = 31*oneDay + 1 // begins on the 1st, or as [Tier.RenewingOn] says
)

const oneDay = 24 * time.Hour

// IsCalendar reports whether w is a calendar window, and not a sliding one.
func (w Window) IsCalendar() bool { return w.Per == CalendarDay || w.Per == CalendarMonth }

// A Date is a day, counted from 1 January 1970.
type Date uint16

// Time returns 00:00 UTC of d.
func (d Date) Time() time.Time { return time.Unix(int64(d)*daySeconds, 0).UTC() }

// SetWallClock tells the table which time it is at the instant now. Only calendar windows and fixed
// windows use that. Call it before the first decision, and then regularly to follow corrections of the
// clock. Until the first call, instant 0 is the start of 1970. It takes no lock.
func (t *Table) SetWallClock(now Instant, wall time.Time) {
	t.unixEpoch.Store(int64(now) - wall.UnixNano())
}

// A wallClock converts between instants and the dates of one time zone.
type wallClock struct {
	epoch Instant // the start of 1970 in UTC
	zone  *zone   // nil: UTC
}

func (t *Table) wallClock(z *zone) wallClock { return wallClock{Instant(t.unixEpoch.Load()), z} }

// A wall clock outside these dates counts as the nearest one, so that all periods have valid dates.
const (
	firstDate Date = 31
	lastDate  Date = 65_000 // in 2147
)

func (c wallClock) date(at Instant) Date {
	d := Date(min(max(at.Sub(c.epoch)/oneDay, time.Duration(firstDate)), time.Duration(lastDate)))
	if c.zone != nil {
		return c.localDate(at, d)
	}
	return d
}

// localDate returns the date of at in the zone of c, given its date in UTC.
func (c wallClock) localDate(at Instant, utc Date) Date {
	switch {
	case at < c.instant(utc):
		return max(utc-1, firstDate)
	case at >= c.instant(utc+1):
		return min(utc+1, lastDate)
	}
	return utc
}

// instant returns when d begins.
func (c wallClock) instant(d Date) Instant {
	if c.zone == nil {
		return c.epoch.Add(time.Duration(d) * oneDay)
	}
	unix, _ := c.zone.start(d)
	return c.epoch.Add(time.Duration(unix) * time.Second)
}

// boundary returns when d begins in a time zone. It is zero for UTC, where the date says that.
func (c wallClock) boundary(d Date) Boundary {
	if c.zone == nil || d == 0 {
		return Boundary{}
	}
	unix, offset := c.zone.start(d)
	return Boundary{uint32(unix), offset}
}

// markReset notes in d that its Reset ends when the given date begins.
func (c wallClock) markReset(d *Decision, date Date) {
	if c.zone == nil {
		d.ResetDate = date
	} else {
		d.ResetAt = c.boundary(date)
	}
}

// until returns the time from now to d, rounded up to milliseconds. It is at least a millisecond, also if
// the wall clock is beyond lastDate.
func (c wallClock) until(d Date, now Instant) time.Duration {
	return roundUp(max(c.instant(d).Sub(now), 1))
}

// A calendarUnit is the kind of a calendar window.
type calendarUnit uint8

const (
	days calendarUnit = iota
	months
	calendarUnits
)

// A period is the days from start up to, but not including, end. The zero value means none.
type period struct{ start, end Date }

func (p period) overlaps(other period) bool { return p.start < other.end && other.start < p.end }

// periodAt returns the day or month that contains d. Months begin on the day renewsOn.
func periodAt(d Date, unit calendarUnit, renewsOn uint8) period {
	if unit == days {
		return period{d, d + 1}
	}
	month := int(d) * 4800 / 146097 // 400 years have so many months and days, so this is off by one at most
	for month++; month > 0 && renewal(month, renewsOn) > d; month-- {
	}
	return period{renewal(month, renewsOn), renewal(month+1, renewsOn)}
}

// renewal returns the day renewsOn of a month, or its last day if it is shorter. Months are counted from
// January 1970.
func renewal(month int, renewsOn uint8) Date {
	return min(monthStarts[month]+Date(renewsOn), monthStarts[month+1]) - 1
}

// monthStarts has the first day of each month in the range of Date. It never changes.
var monthStarts = func() (starts [2153]Date) {
	for month := range starts {
		starts[month] = Date(time.Date(1970, time.Month(1+month), 1, 0, 0, 0, 0, time.UTC).Unix() / int64(oneDay/time.Second))
	}
	return starts
}()
