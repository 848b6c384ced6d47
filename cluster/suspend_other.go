//go:build !linux

package cluster

import "time"

// sleptSinceBoot notices no suspension on this system.
func sleptSinceBoot() time.Duration { return 0 }
