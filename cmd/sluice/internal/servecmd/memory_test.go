package servecmd

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

// The default of --max-keys is what the lowest memory limit has room for. A value that the user has given stays, with
// a warning if it may not fit.
func TestMaxKeysFollowMemory(t *testing.T) {
	const usual, mib = 10_000_000, 1 << 20
	cgroup := func(mibs uint64) memoryLimit { return memoryLimit{mibs * mib, "cgroup", true} }
	heap := func(mibs uint64) memoryLimit { return memoryLimit{mibs * mib, "GOMEMLIMIT", false} }
	for name, c := range map[string]struct {
		given  bool
		limits []memoryLimit
		keys   int
		want   int
		log    string
	}{
		"no limit":                  {false, nil, usual, usual, "level=INFO"},
		"a large machine":           {false, []memoryLimit{cgroup(8192)}, usual, usual, "level=INFO"},
		"a small container":         {false, []memoryLimit{cgroup(300)}, usual, 1_237_319, "limit=cgroup"},
		"GOMEMLIMIT below a cgroup": {false, []memoryLimit{cgroup(1536), heap(1024)}, usual, 5_033_164, "limit=GOMEMLIMIT"},
		"hardly any":                {false, []memoryLimit{cgroup(32)}, usual, 100_000, "limit=cgroup"},
		"given, and fits":           {true, []memoryLimit{cgroup(1536), heap(128)}, 4_000_000, 4_000_000, ""},
		"given, and does not fit":   {true, []memoryLimit{cgroup(300)}, 4_000_000, 4_000_000, "level=WARN"},
	} {
		var log bytes.Buffer
		f := serveFlags{maxKeys: c.keys}
		f.fitMemory(c.given, c.limits, slog.New(slog.NewTextHandler(&log, nil)))
		if f.maxKeys != c.want {
			t.Errorf("%s: %d keys, want %d", name, f.maxKeys, c.want)
		}
		if lines := strings.Count(log.String(), "\n"); !strings.Contains(log.String(), c.log) || (c.log == "") != (lines == 0) || lines > 1 {
			t.Errorf("%s: the log has %q, want one line with %q", name, &log, c.log)
		}
	}
}

func TestTheLookupCacheSharesMemoryWithLeases(t *testing.T) {
	for _, c := range []struct{ mib, maxKeys, givenLeases, wantKeys, wantLeases int }{
		{512, 2_348_810, 0, 313_174, 22},     // the default --max-keys
		{512, 100_000, 0, 313_174, 22},       // histories need the rest
		{512, 4_000_000, 0, 93_016, 6},       // what a large table leaves
		{32, 10_000_000, 0, 44_739, 3},       // never less
		{1536, 1_300_000, 0, 1_029_002, 73},  // a million fit
		{2048, 1_000_000, 0, 1_000_000, 209}, // leases get what a million keys leave
		{1 << 20, 1000, 0, 1_000_000, 4096},  // never more
		{512, 100_000, 50, 313_174, 0},       // a given limit for leases stays
		{512, 100_000, 200, 67_219, 0},       // and the cache makes room for it
		{512, 100_000, 4096, minCachedKeys, 0},
	} {
		limits := []memoryLimit{{1 << 50, "machine", true}, {uint64(c.mib) << 20, "cgroup", true}}
		f := serveFlags{maxKeys: c.maxKeys, maxLeaseMiB: c.givenLeases}
		if f.fitLookups(c.givenLeases > 0, limits); f.maxCachedKeys != c.wantKeys || f.leaseMiBWithLookups != c.wantLeases {
			t.Errorf("%+v: got %d keys and %d MiB", c, f.maxCachedKeys, f.leaseMiBWithLookups)
		}
	}
}

func TestTheDefaultsFitIntoMemoryTogether(t *testing.T) {
	for bytes := uint64(128 << 20); bytes < 1<<38; bytes += bytes / 7 {
		limits, log := []memoryLimit{{bytes, "cgroup", true}}, slog.New(slog.DiscardHandler)
		f := serveFlags{maxKeys: 10_000_000}
		f.fitMemory(false, limits, log)
		f.fitLeases(false, limits, log)
		f.fitLookups(false, limits)
		if need := baseBytes + f.maxKeys*keyBytes + f.maxCachedKeys*cachedKeyBytes + 2*f.leaseMiBWithLookups<<20; uint64(need) > bytes {
			t.Errorf("a node with %d MiB may need %d MiB", bytes>>20, need>>20)
		}
	}
}

func TestTheGatewaysCacheFollowsMemory(t *testing.T) {
	for mib, want := range map[uint64]int{32: minCachedKeys, 512: 391_468, 1280: 1_000_000, 1 << 20: 1_000_000} {
		if got := gatewayCacheKeys([]memoryLimit{{mib << 20, "cgroup", true}}); got != want {
			t.Errorf("%d MiB: got %d keys, want %d", mib, got, want)
		}
	}
}

func TestTheMemoryForLeasesFollowsMemory(t *testing.T) {
	for _, c := range []struct{ mib, maxKeys, want int }{
		{256, 130_000, 48},    // a quarter of what is left
		{512, 4_000_000, 33},  // half of what a large table leaves
		{32, 10_000_000, 16},  // never less
		{1 << 20, 1000, 4096}, // never more
	} {
		f := serveFlags{maxKeys: c.maxKeys}
		if f.fitLeases(false, []memoryLimit{{uint64(c.mib) << 20, "cgroup", true}}, nil); f.maxLeaseMiB != c.want {
			t.Errorf("%+v: got %d", c, f.maxLeaseMiB)
		}
	}
	for given, warns := range map[int]bool{96: false, 97: true} {
		var log strings.Builder
		f := serveFlags{maxLeaseMiB: given}
		f.fitLeases(true, []memoryLimit{{256 << 20, "GOMEMLIMIT", false}}, slog.New(slog.NewTextHandler(&log, nil)))
		if f.maxLeaseMiB != given || strings.Contains(log.String(), "does not fit") != warns {
			t.Errorf("--max-lease-mib %d became %d, and the log has %q", given, f.maxLeaseMiB, &log)
		}
	}
}
