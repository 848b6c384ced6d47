//go:build !(linux || darwin || freebsd)

package cpu

import "time"

// Time returns 0, because the CPU time of the process isn't measured on this system.
func Time() time.Duration { return 0 }
