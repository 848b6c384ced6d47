package keyname

import (
	"strconv"
	"time"
)

// Period formats a window's length for the name of a per-request limit, such as the 90s in =60/90s.
// It uses the largest unit that divides d evenly. Calendar periods and fractions of a millisecond
// are invalid in such a name. They are formatted as they are, so that the node can report them.
func Period(d time.Duration) string {
	switch d {
	case 24*time.Hour + 1: // limiter.CalendarDay
		return "calendar_day"
	case 31*24*time.Hour + 1: // limiter.CalendarMonth
		return "calendar_month"
	}
	for _, unit := range [...]struct {
		length time.Duration
		name   string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "m"}, {time.Second, "s"}, {time.Millisecond, "ms"}} {
		if d%unit.length == 0 {
			return strconv.FormatInt(int64(d/unit.length), 10) + unit.name
		}
	}
	return d.String()
}
