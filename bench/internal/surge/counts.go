package surge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/overten/sluice/bench/internal/ask"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A Balance compares the nodes' counts with the calls that were served in time. It compares each
// key separately, so one key's extra charge doesn't hide another key's lost count.
type Balance struct {
	Overcharged int // calls that were counted, but not served in time
	Lost        int // calls that were served, but not counted
}

func balanceOf(served, counted []int) (b Balance) {
	for key := range served {
		b.Overcharged += max(0, counted[key]-served[key])
		b.Lost += max(0, served[key]-counted[key])
	}
	return b
}

// readBalances returns the balance of each phase of a flood.
func readBalances(ctx context.Context, address string, phases []Sent) (balances []Balance, err error) {
	conn, err := ask.Dial(address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	var keys []string
	for i := range phases {
		keys = append(keys, keysOf(floodKeys, i)...)
	}
	counts, err := finalCounts(ctx, sluicev1.NewRateLimiterServiceClient(conn), keys)
	if err != nil {
		return nil, fmt.Errorf("reading the counts: %w", err)
	}
	for i, phase := range phases {
		balances = append(balances, balanceOf(phase.ServedByKey, counts[i*keysPerPhase:]))
	}
	return balances, nil
}

// finalCounts reads the counts until they stop changing. After a surge, nodes may still be working
// through calls that have timed out, and may still reject batches.
func finalCounts(ctx context.Context, client sluicev1.RateLimiterServiceClient, keys []string) ([]int, error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	var previous []int
	for {
		counts, err := readCounts(ctx, client, keys)
		if err == nil && slices.Equal(counts, previous) {
			return counts, nil
		}
		previous = counts
		select {
		case <-ctx.Done():
			return nil, errors.Join(ctx.Err(), err)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func readCounts(ctx context.Context, client sluicev1.RateLimiterServiceClient, keys []string) (counts []int, err error) {
	for chunk := range slices.Chunk(keys, 1000) {
		checks := make([]*sluicev1.CheckRequest, len(chunk))
		for i, key := range chunk {
			checks[i] = &sluicev1.CheckRequest{Key: key, Cost: new(uint32(0))}
		}
		response, err := client.CheckBatch(ctx, &sluicev1.CheckBatchRequest{Checks: checks})
		if err != nil {
			return nil, err
		}
		for _, result := range response.GetResults() {
			if result.GetError() != nil {
				return nil, errors.New(result.GetError().GetMessage())
			}
			counts = append(counts, limit-int(result.GetDecision().GetRemaining()))
		}
	}
	return counts, nil
}
