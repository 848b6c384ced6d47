// Package periodtext writes the period of a window as per-request limits have it.
package periodtext

import (
	"strconv"
	"time"
)

// Spell returns d in the largest of the units d, h, m, s and ms that it is a multiple of, such as 90s
// or 2d. Nodes reject any other duration, which is written so that their error can name the cause.
func Spell(d time.Duration) string {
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
