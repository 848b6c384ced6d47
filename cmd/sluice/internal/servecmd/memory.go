package servecmd

import (
	"log/slog"
	"math"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/overten/sluice/customer/lookup"
)

// Estimates from which fitMemory computes --max-keys.
const (
	keyBytes  = 100      // what a key with a few hits in its window takes
	baseBytes = 64 << 20 // what a node without keys takes under load
	keysShare = 2        // one half of the remaining memory is for keys, the other for longer histories, leases and the cache of key lookups
	minKeys   = 100_000  // the lowest --max-keys that is chosen, however little memory there is

	cachedKeyBytes = 600    // a looked-up key takes up to 300 bytes of Go's heap, which doubles between collections
	minCachedKeys  = 10_000 // the smallest cache that is chosen, however little memory there is
	leasesShare    = 5      // with key lookups, leases get a fifth of heapRoom, and the cache gets the rest
)

// Values of --max-lease-mib.
const (
	defaultLeaseMiB = 4096
	minLeaseMiB     = 16 // the lowest that is chosen, however little memory there is
	maxLeaseMiB     = 1 << 20
)

// A memoryLimit is how many bytes of memory this process may take.
type memoryLimit struct {
	bytes uint64
	by    string // what sets the limit: cgroup, machine or GOMEMLIMIT
	kills bool   // the system may kill a process that takes more
}

// memoryLimits returns the memory limits of this process, in no particular order: that of its cgroup and the cgroups
// around it, the machine's memory, and GOMEMLIMIT. It leaves out a limit that is not set or cannot be read.
func memoryLimits() (limits []memoryLimit) {
	for by, read := range map[string]memlimit.Provider{"cgroup": memlimit.FromCgroup, "machine": memlimit.FromSystem} {
		if n, err := read(); err == nil {
			limits = append(limits, memoryLimit{n, by, true})
		}
	}
	if n := debug.SetMemoryLimit(-1); n < math.MaxInt64 {
		limits = append(limits, memoryLimit{uint64(n), "GOMEMLIMIT", false})
	}
	return limits
}

// fitMemory lowers f.maxKeys to what the lowest of limits has room for, but not below minKeys, and logs the result. given says
// that the user has set --max-keys: f.maxKeys then stays, and fitMemory logs a warning if so many keys may not fit. limits may be
// empty.
func (f *serveFlags) fitMemory(given bool, limits []memoryLimit, log *slog.Logger) {
	if given {
		for _, l := range limits {
			if need := uint64(max(f.maxKeys, 0))*keyBytes + baseBytes; l.kills && need > l.bytes {
				f.warnInStatus(log, "--max-keys does not fit in memory, so the system may kill this node before its key table is full: lower --max-keys or add memory",
					"max_keys", f.maxKeys, "need_mib", need>>20, "memory_mib", l.bytes>>20, "limit", l.by)
				return
			}
		}
		return
	}
	least := lowestLimit(limits)
	fit := (max(least.bytes, baseBytes) - baseBytes) / keysShare / keyBytes
	if fit >= uint64(f.maxKeys) {
		log.Info("using the default --max-keys, which fits in memory", "max_keys", f.maxKeys)
		return
	}
	f.maxKeys = int(max(fit, minKeys))
	log.Info("lowered --max-keys to fit the available memory", "max_keys", f.maxKeys, "memory_mib", least.bytes>>20, "limit", least.by)
}

// fitLeases is fitMemory for --max-lease-mib. Leases are in Go's heap, which doubles between collections.
func (f *serveFlags) fitLeases(given bool, limits []memoryLimit, log *slog.Logger) {
	if !given {
		f.maxLeaseMiB = int(min(max(heapRoom(f.maxKeys, limits)/2>>20, minLeaseMiB), defaultLeaseMiB))
		return
	}
	least := lowestLimit(limits)
	if need := 2*uint64(max(f.maxLeaseMiB, 0)) + baseBytes>>20; need > least.bytes>>20 {
		f.warnInStatus(log, "--max-lease-mib does not fit in memory, so this node may run out of memory before it denies new runs: lower --max-lease-mib or add memory",
			"max_lease_mib", f.maxLeaseMiB, "need_mib", need, "memory_mib", least.bytes>>20, "limit", least.by)
	}
}

// fitLookups divides the memory that leases would have by themselves between the cache of key lookups
// and the leases. The result applies only while the policy has a key_lookup. leasesGiven says that the
// user has set --max-lease-mib, which then stays. Call it after fitMemory and fitLeases.
func (f *serveFlags) fitLookups(leasesGiven bool, limits []memoryLimit) {
	room := max(heapRoom(f.maxKeys, limits), 2*minLeaseMiB<<20)
	cache := min(room-room/leasesShare, uint64(max(f.maxKeys, lookup.DefaultMaxKeys))*cachedKeyBytes)
	if leasesGiven {
		others := baseBytes + uint64(max(f.maxKeys, 0))*keyBytes + 2*uint64(max(f.maxLeaseMiB, 0))<<20
		cache = min(cache, max(lowestLimit(limits).bytes, others)-others)
	} else {
		f.leaseMiBWithLookups = int(min((room-cache)/2>>20, defaultLeaseMiB))
	}
	f.maxCachedKeys = int(max(cache/cachedKeyBytes, minCachedKeys))
}

// gatewayCacheKeys returns how many looked-up keys a gateway may cache. The cache gets half of the
// lowest of limits at most, and the other half is for connections and prompts.
func gatewayCacheKeys(limits []memoryLimit) int {
	room := max(lowestLimit(limits).bytes, baseBytes) - baseBytes
	return int(min(max(room/2/cachedKeyBytes, minCachedKeys), lookup.DefaultMaxKeys))
}

// heapRoom returns how many bytes the lowest of limits leaves next to a full table of maxKeys keys, but
// at most the half of the memory that is not meant for the table.
func heapRoom(maxKeys int, limits []memoryLimit) uint64 {
	room := max(lowestLimit(limits).bytes, baseBytes) - baseBytes
	table := min(uint64(max(maxKeys, 0))*keyBytes, room)
	return min(room-table, room-room/keysShare)
}

// lowestLimit returns the lowest of limits, or one that allows everything if there are none.
func lowestLimit(limits []memoryLimit) memoryLimit {
	least := memoryLimit{bytes: math.MaxUint64}
	for _, l := range limits {
		if l.bytes < least.bytes {
			least = l
		}
	}
	return least
}
