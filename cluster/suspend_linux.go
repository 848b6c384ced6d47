package cluster

import (
	"time"

	"golang.org/x/sys/unix"
)

// sleptSinceBoot returns for how long the computer was suspended since it started; 0 if the system does not say.
// The monotonic clock, by which the node decides, stands still meanwhile; another one runs on.
func sleptSinceBoot() time.Duration {
	var boot, mono unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot) != nil || unix.ClockGettime(unix.CLOCK_MONOTONIC, &mono) != nil {
		return 0
	}
	return time.Duration(boot.Nano() - mono.Nano())
}
