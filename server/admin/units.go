package admin

import (
	"math"
	"time"
)

// clampUint32 returns n as a uint32. If n is out of range it returns the nearest value, as do the functions below.
func clampUint32(n int) uint32 { return uint32(min(uint64(max(0, n)), math.MaxUint32)) }

// floorMillis returns d in milliseconds, rounded down. It is for ages: a unit that a window still counts never looks as
// old as the window is long.
func floorMillis(d time.Duration) uint32 { return uint32(min(floorMillis64(d), math.MaxUint32)) }

// floorMillis64 is floorMillis for durations above 49 days.
func floorMillis64(d time.Duration) uint64 { return uint64(max(0, d) / time.Millisecond) }

// ceilMillis returns d in milliseconds, rounded up. It is for times to wait: they are never too short.
func ceilMillis(d time.Duration) uint32 { return uint32(min(ceilMillis64(d), math.MaxUint32)) }

// ceilMillis64 is ceilMillis for durations above 49 days.
func ceilMillis64(d time.Duration) uint64 {
	d = max(0, d)
	ms := d / time.Millisecond
	if d%time.Millisecond > 0 {
		ms++
	}
	return uint64(ms)
}
