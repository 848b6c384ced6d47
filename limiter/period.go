package limiter

import (
	"strconv"
	"strings"
	"time"
)

// FormatPeriod returns d for people, as a policy file has it: 1d, 1h30m, 500ms or calendar_month.
func FormatPeriod(d time.Duration) string {
	switch {
	case d == CalendarDay:
		return "calendar_day"
	case d == CalendarMonth:
		return "calendar_month"
	case d >= oneDay && d%oneDay == 0:
		return strconv.FormatInt(int64(d/oneDay), 10) + "d"
	}
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}
