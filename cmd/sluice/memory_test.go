package main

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

func TestTheLookupCacheFollowsMemory(t *testing.T) {
	for _, c := range []struct{ mib, maxKeys, want int }{
		{512, 2_348_810, 391_468},    // half of what is left, with the default --max-keys
		{512, 100_000, 391_468},      // histories need the rest
		{512, 4_000_000, 116_270},    // what a large table leaves
		{32, 10_000_000, 100_000},    // never less
		{1280, 4_000_000, 1_062_557}, // a million fit
	} {
		limits := []memoryLimit{{1 << 40, "machine", true}, {uint64(c.mib) << 20, "cgroup", true}}
		if got := cachedKeysThatFit(c.maxKeys, limits); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
	if got := cachedKeysThatFit(1, nil); got < 100_000_000 {
		t.Errorf("without a limit: got %d", got)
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
