package limiter

import (
	"strconv"
	"strings"
	"time"
)

// FormatPeriod returns d for people, as a policy file has it: 1d, 1h30m or 500ms.
func FormatPeriod(d time.Duration) string {
	const day = 24 * time.Hour
	if d >= day && d%day == 0 {
		return strconv.FormatInt(int64(d/day), 10) + "d"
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
