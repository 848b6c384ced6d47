//go:build !race

// The race detector would take ten seconds for this file, and other tests run the same code concurrently.

package server_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testrand"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// Fifty clients use up a month and the next, on three nodes whose clocks are up to four seconds apart.
// One key is limited by its requests, and one by its tokens, of which runs return a part.
func TestEachMonthAdmitsItsLimit(t *testing.T) {
	inParallelBubble(t, func(t *testing.T) {
		c, p, boundary := newNodes(t), parsed(t, monthlyTiers), midnight(2028, time.March, 1)
		for i := range 3 {
			c.launch(fmt.Sprint("n", i), wallClockAt(p, boundary.Add(time.Duration(2*i-12)*time.Second)))
		}
		c.settle()
		var (
			mu               sync.Mutex
			requests, tokens = map[int64]uint32{}, map[int64]uint32{} // by the end of their month
			clients          sync.WaitGroup
		)
		seed := testrand.New(t).Uint32()
		for i := range 50 {
			clients.Go(func() {
				node := c.any(i).rpc
				for round := range 40 {
					time.Sleep(time.Duration(400+2*i) * time.Millisecond)
					checked, err := node.Check(t.Context(), &sluicev1.CheckRequest{Key: "requests"})
					if err != nil {
						t.Error(err)
						return
					}
					end, used := reserveAndSettle(t, node, fmt.Sprint(i, "/", round), (seed+uint32(7*i+round))%11)
					mu.Lock()
					if tokens[end] += used; checked.GetDecision().GetAllowed() {
						requests[checked.GetDecision().GetResetUnix()]++
					}
					mu.Unlock()
				}
			})
		}
		clients.Wait()
		for _, end := range []int64{boundary.Unix(), boundary.AddDate(0, 1, 0).Unix()} {
			// The last runs of a month may return tokens that nobody can reserve any more.
			if requests[end] != 200 || tokens[end] > 3000 || tokens[end] <= 3000-10 && end != boundary.Unix() {
				t.Errorf("until %v: %d requests and %d tokens", time.Unix(end, 0).UTC(), requests[end], tokens[end])
			}
		}
		if _, month := c.any(0).usage("tokens"); month.GetUsed() != tokens[month.GetEndsUnix()] {
			t.Errorf("the nodes count %v, and the clients %v", month, tokens)
		}
	})
}

// reserveAndSettle reserves 10 tokens, and settles used of them. It returns the end of their month, and 0
// tokens if the reservation was denied.
func reserveAndSettle(t *testing.T, node sluicev1.RateLimiterServiceClient, run string, used uint32) (end int64, tokens uint32) {
	grant, err := node.Acquire(t.Context(), &sluicev1.AcquireRequest{
		Key: "tokens", RunId: run, TtlMs: 30_000, WithoutSlot: true, Meters: map[string]uint32{"tokens": 10},
	})
	if err == nil && grant.GetGranted() {
		time.Sleep(100 * time.Millisecond)
		_, err = node.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: grant.GetLeaseId(), Meters: map[string]uint32{"tokens": used}})
		tokens = used
	}
	if err != nil {
		t.Error(err)
	}
	return grant.GetDecision().GetMeters()["tokens"].GetResetUnix(), tokens
}
