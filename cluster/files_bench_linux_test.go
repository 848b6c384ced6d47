package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testrand"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
)

// BenchmarkDataDir measures what a decision costs in processor time, everything included but the way of the call to the node that holds
// its key: one node and three, without and with files. The calls come at 50,000 a second, to 100,000 keys.
func BenchmarkDataDir(b *testing.B) {
	for _, nodes := range []int{1, 3} {
		for _, kept := range []bool{false, true} {
			b.Run(fmt.Sprintf("nodes=%d/kept=%t", nodes, kept), func(b *testing.B) {
				all := benchmarkNodes(b, nodes, kept)
				tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 1_000_000, Per: time.Minute}}})
				if err != nil {
					b.Fatal(err)
				}
				const burst = 100
				random := testrand.New(b)
				ticker := time.NewTicker(burst * time.Second / 50_000)
				defer ticker.Stop()
				b.ResetTimer()
				before, undecided := processorTime(b), 0
				for i := 0; i < b.N; {
					<-ticker.C
					for ; i < b.N && i%burst < burst-1; i++ {
						k := limiter.Key{Partition: limiter.PartitionID(random.IntN(1021)), ID: limiter.IdentityOf(random.Uint64N(100), 0)}
						n := all[0]
						for _, other := range all {
							if other.route(k.Partition).Held {
								n = other
							}
						}
						if n.Check(k, tier, 1, n.Clock()).Exactness == limiter.Undecided {
							undecided++
						}
					}
					i++
				}
				b.ReportMetric(float64(processorTime(b)-before)/float64(b.N), "cpu-ns/op")
				b.ReportMetric(float64(undecided)/float64(b.N), "undecided/op")
			})
		}
	}
}

// benchmarkNodes returns a cluster of nodes that have settled.
func benchmarkNodes(b *testing.B, count int, kept bool) (all []*Node) {
	b.Helper()
	dir := b.TempDir()
	var seeds []string
	for i := range count {
		start := time.Now()
		c := Config{
			Name: string(rune('a' + i)), Partitions: 1021, Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0", Join: seeds, MaxKeys: 1_000_000,
			Clock: func() limiter.Instant { return limiter.Instant(3 * limiter.MaxPer).Add(time.Since(start)) }, Log: slog.New(slog.DiscardHandler),
		}
		if kept {
			c.DataDir = filepath.Join(dir, c.Name)
		}
		n, err := Start(c)
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { n.Close(context.Background()) })
		all, seeds = append(all, n), append(seeds, n.GossipAddr())
	}
	for _, n := range all {
		testwait.Until(b, n.Name+" has settled", func() bool {
			s := n.Reporter().Status()
			return s.Held > 0 && s.Held == s.Owned && s.Members == count && (count == 1 || s.Uncopied == 0)
		})
	}
	return all
}

// processorTime returns what this process has taken of the processors.
func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
