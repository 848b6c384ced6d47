package main

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/overten/sluice/bench/internal/stack"
	"github.com/overten/sluice/bench/internal/stat"
	"github.com/overten/sluice/bench/internal/traffic"
)

// latency describes the response times of one measurement, in milliseconds.
type latency struct{ median, p99 float64 }

// measureLatency sends allowed requests to the running gateway at the rate of -latency. Each
// connection sends one request a second, so a slow response doesn't delay the other requests.
func (c *speedCommand) measureLatency(ctx context.Context, expected func(traffic.Response) bool) (latency, error) {
	if c.latencyRate == 0 {
		return latency{}, nil
	}
	pool, err := connect(c.latencyRate, allowedTraffic)
	if err != nil {
		return latency{}, err
	}
	defer pool.Close()
	pool.Pace(ctx, time.Second, patience) // warms up each connection
	return newLatency(pool.Pace(ctx, c.period, patience), expected)
}

func connect(connections int, source func(connection int) traffic.Source) (*traffic.Pool, error) {
	sources := make([]traffic.Source, connections)
	for i := range sources {
		sources[i] = source(i)
	}
	return traffic.Connect(stack.Address, sources)
}

// newLatency includes the times of unexpected responses, because those are often the slowest.
func newLatency(exchanges []traffic.Exchange, expected func(traffic.Response) bool) (latency, error) {
	tally := traffic.Tally{}
	var times []float64
	for _, e := range exchanges {
		tally[e.Response]++
		times = append(times, float64(e.Took)/float64(time.Millisecond))
	}
	if _, err := countExpected(tally, expected); err != nil {
		return latency{}, err
	}
	slices.Sort(times)
	return latency{median: stat.Median(times), p99: stat.Quantile(times, 0.99)}, nil
}

func writeLatency(w io.Writer, results []speedResult) {
	writeColumns(w, "Latency in milliseconds", results, []column{
		{"median without the limiter", func(t turn) float64 { return t.plain.latency.median }},
		{"median allowed", func(t turn) float64 { return t.today.allowed.latency.median }},
		{"p99 without the limiter", func(t turn) float64 { return t.plain.latency.p99 }},
		{"p99 allowed", func(t turn) float64 { return t.today.allowed.latency.p99 }},
	})
}
