//go:build linux || darwin || freebsd

package cpu

import (
	"time"

	"golang.org/x/sys/unix"
)

// Time returns the CPU time that the process has used.
func Time() time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &used) // fails only for an unknown clock
	return time.Duration(used.Nano())
}
