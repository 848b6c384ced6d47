// Package cpu measures how much CPU time this process uses, and how much it may use.
package cpu

import (
	"math"
	"os"
	"runtime"
	"time"
)

const (
	averageOver  = 500 * time.Millisecond
	rereadLimits = 10 * time.Second // a container can be resized while it runs
)

// A Meter follows the CPU usage of this process. The zero Meter is ready for use by one goroutine.
type Meter struct {
	at, limitRead   time.Time
	total           time.Duration
	cores, capacity float64
}

// Read returns the number of cores that the process has used lately, and the number that it may use.
// The usage is 0 on systems that don't report it.
func (m *Meter) Read() (cores, capacity float64) {
	now := time.Now()
	if now.Sub(m.limitRead) >= rereadLimits {
		m.limitRead, m.capacity = now, min(float64(runtime.GOMAXPROCS(0)), quota(os.DirFS("/")))
	}
	m.observe(now, Time())
	return m.cores, m.capacity
}

func (m *Meter) observe(now time.Time, total time.Duration) {
	if passed := now.Sub(m.at).Seconds(); passed > 0 && !m.at.IsZero() {
		weight := 1 - math.Exp(-passed/averageOver.Seconds())
		m.cores += weight * ((total-m.total).Seconds()/passed - m.cores)
	}
	m.at, m.total = now, total
}
