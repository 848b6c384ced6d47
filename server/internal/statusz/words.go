package statusz

import (
	"fmt"
	"time"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func millis[N uint32 | uint64](ms N) time.Duration { return time.Duration(ms) * time.Millisecond }

// grouped formats a whole number of any type with commas: 1,234,567. n must not be negative.
func grouped(n any) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// size formats a number of bytes as MiB or GiB.
func size(n int64) string {
	if n >= 1<<30 {
		return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
	}
	return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
}

// An accuracy says whether a key's counts are complete.
type accuracy struct{ Word, Meaning string }

var exactness = map[adminv1.Exactness]accuracy{
	adminv1.Exactness_EXACTNESS_UNSPECIFIED: {"unavailable", "No decision can be made for this key right now."},
	adminv1.Exactness_EXACTNESS_EXACT:       {"exact", "The key's history is complete."},
	adminv1.Exactness_EXACTNESS_RECOVERING: {"recovering", "The last requests before a failover, or requests that one side of a network partition allowed, " +
		"may be missing. Nobody is charged for them. To go on with the current counts, run: sluice usage accept"},
	adminv1.Exactness_EXACTNESS_DEGRADED: {"incomplete", "Earlier requests may be missing. The usual causes are a node failure or a full key table. " +
		"To go on with the current counts after a failure, run: sluice usage accept"},
}

var keyStatus = map[adminv1.KeyStatus]string{
	adminv1.KeyStatus_KEY_STATUS_UNKNOWN:   "unknown: the policy doesn't list this key",
	adminv1.KeyStatus_KEY_STATUS_SUSPENDED: "suspended",
	adminv1.KeyStatus_KEY_STATUS_REVOKED:   "revoked",
	adminv1.KeyStatus_KEY_STATUS_ACTIVE:    "active",
}
