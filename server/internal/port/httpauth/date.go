package httpauth

import (
	"net/http"
	"sync/atomic"
	"time"
)

// A dateCache has the latest value of the header Date. Without one net/http formats the time for each answer.
type dateCache struct{ latest atomic.Pointer[date] }

type date struct {
	second int64    // since 1970
	value  []string // must not be changed
}

// at returns the value of the header Date for now. The slice is shared, and must not be changed. It is safe for concurrent use.
func (c *dateCache) at(now time.Time) []string {
	d := c.latest.Load()
	if d == nil || d.second != now.Unix() {
		d = &date{now.Unix(), []string{now.UTC().Format(http.TimeFormat)}}
		c.latest.Store(d)
	}
	return d.value
}
