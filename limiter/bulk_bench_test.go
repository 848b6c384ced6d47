package limiter

import (
	"fmt"
	"testing"
	"time"
)

// BenchmarkBesideBulkWork measures for how long decisions of a partition wait, and a node keeps its cluster's lock, while the
// partition is captured, or merged with as large a state, or applies that merge as a copy. All its keys have full windows.
// ms-merge and ms-copy are the sums of all batches. ms-beside is the work that needs no lock. Run it on an idle machine, with -benchtime 3x.
func BenchmarkBesideBulkWork(b *testing.B) {
	for _, keys := range []int{1000, 10_000, 100_000} {
		for _, limit := range []uint32{10, 100} {
			b.Run(fmt.Sprintf("keys=%d/limit=%d", keys, limit), func(b *testing.B) { benchBulkWork(b, keys, limit) })
		}
	}
}

func benchBulkWork(b *testing.B, keys int, limit uint32) {
	tier := benchTier(b, Window{limit, time.Minute})
	now := Instant(time.Hour)
	full := func(late Instant) *Table {
		table, err := NewTable(Config{Partitions: 1, MaxKeys: keys})
		if err != nil {
			b.Fatal(err)
		}
		for h := range Instant(limit) {
			for i := range uint64(keys) {
				table.Check(spreadKey(i), tier, 1, now-Instant(50*time.Second)+h*Instant(time.Second)/2+late)
			}
		}
		table.Record(0, true)
		return table
	}
	other, _ := full(Instant(time.Second)/4).Snapshot(nil, 0, 0)
	spent := map[string]time.Duration{}
	measure := func(what string, work func() error) {
		began := time.Now()
		if err := work(); err != nil {
			b.Fatal(err)
		}
		spent[what] += time.Since(began)
	}
	batches := 0
	for range b.N {
		var (
			holder, copied = full(0), full(0)
			captured       *Capture
			decoded        *Decoded
		)
		measure("capture", func() error { captured, _ = holder.Capture(0, Scope{}); return nil })
		measure("beside", func() (err error) {
			captured.AppendTo(nil)
			decoded, err = holder.Decode(other, nil, 0, now)
			return err
		})
		for batch := (Merged{}); !batch.Done; batches++ {
			measure("merge", func() (err error) { batch, err = holder.Merge(0, decoded, 40_000, now); return err })
			measure("copy", func() error { return copied.Apply(0, batch.Batch.Bytes, 0, now) })
		}
	}
	b.ReportMetric(0, "ns/op") // which would be the time to fill the tables
	b.ReportMetric(float64(batches)/float64(b.N), "batches")
	for what, d := range spent {
		b.ReportMetric(d.Seconds()*1000/float64(b.N), "ms-"+what)
	}
}
