package server_test

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/rpc"
)

var update = flag.Bool("update", false, "write the golden files that are missing")

// goldenDir has the files of a node that was stopped, in format 1. Every later version must read them.
const goldenDir = "testdata/datadir1"

const goldenPolicy = `
tiers:
  ten: {windows: [{limit: 10, per: 10m}], concurrent: 3}
  quota: {windows: [{limit: 60, per: 1m}, {limit: 100000, per: 24h}, {limit: 2000000, per: 30d}], concurrent: none}
`

func TestGoldenFilesAreRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		wrote := time.Date(2026, 12, 22, 0, 0, 0, 0, time.UTC)
		dir := t.TempDir()
		c := newNodes(t)
		c.partitions = server.Partitions // as the files have
		at := func(wall time.Time) func(*server.Config) {
			return func(config *server.Config) {
				keepIn(dir)(config)
				config.Secret = []byte("the secret of these tests") // the files have keys hashed with it
				began, clock := time.Now(), rpc.NewClock()
				config.Clock = func() (limiter.Instant, time.Time) {
					now, _ := clock()
					return now, wall.Add(time.Since(began))
				}
				var err error
				if config.Policy, err = policy.Parse([]byte(goldenPolicy)); err != nil {
					t.Fatal(err)
				}
			}
		}
		check := func(key, tier string, cost uint32) *sluicev1.Decision {
			t.Helper()
			resp, err := c.any(0).rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: key, Tier: tier, Cost: &cost})
			if err != nil {
				t.Fatal(err)
			}
			return resp.Decision
		}
		acquire := func(run string) *sluicev1.AcquireResponse {
			t.Helper()
			resp, err := c.any(0).rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: key(1), Tier: "ten", RunId: run, TtlMs: 600_000})
			if err != nil {
				t.Fatal(err)
			}
			return resp
		}
		if _, err := os.Stat(goldenDir); errors.Is(err, fs.ErrNotExist) && *update {
			c.start("a", at(wrote))
			for i := range 50 {
				for range i % 10 {
					check(key(i), "ten", 1)
				}
			}
			check("monthly", "quota", 50)
			acquire("one")
			if _, err := c.any(0).rpc.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: acquire("two").LeaseId}); err != nil {
				t.Fatal(err)
			}
			c.stopAll()
			if err := os.CopyFS(goldenDir, os.DirFS(filepath.Join(dir, "a"))); err != nil {
				t.Fatal(err)
			}
		} else if err := os.CopyFS(filepath.Join(dir, "a"), os.DirFS(goldenDir)); err != nil {
			t.Fatal(err)
		}
		c.start("a", at(wrote.Add(5*time.Minute)))
		for i := range 50 {
			if d := check(key(i), "ten", 1); int(d.Remaining) != 9-i%10 {
				t.Errorf("%s: %v", key(i), d)
			}
		}
		if d := check("monthly", "quota", 60); !d.Allowed || d.Limit != 60 {
			t.Errorf("five minutes later: %v", d)
		}
		if resp := acquire("one"); !resp.Granted || resp.InUse != 1 {
			t.Errorf("the run did not end: %v", resp)
		}
	})
}
