package server_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// quickly has windows that a test can wait for.
const quickly = `
tiers:
  quick: {windows: [{limit: 20, per: 1s}, {limit: 30, per: 2s}], concurrent: 1}
default_tier: quick
`

var quickWindows = []struct {
	limit int
	per   time.Duration
}{{20, time.Second}, {30, 2 * time.Second}}

func startInProcess(t *testing.T, file string) *server.Node {
	t.Helper()
	p, err := policy.Parse([]byte(file))
	if err != nil {
		t.Fatal(err)
	}
	n := startNode(t, server.Config{GRPC: "127.0.0.1:0", Policy: p, MaxKeys: 1000})
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
		defer cancel()
		if err := n.Shutdown(ctx); err != nil {
			t.Errorf("Shutdown: %v", err)
		}
	})
	return n
}

func dial(t *testing.T, addr string) sluicev1.RateLimiterServiceClient {
	t.Helper()
	return sluicev1.NewRateLimiterServiceClient(dialGRPC(t, addr))
}

// An admission is an allowed call. The node decided it at some time between the two.
type admission struct{ sent, received time.Time }

// timed makes a check of cost 1, and records when it began and ended.
func timed(t *testing.T, c sluicev1.RateLimiterServiceClient, key string) (*sluicev1.Decision, admission) {
	sent := time.Now()
	resp, err := c.Check(t.Context(), &sluicev1.CheckRequest{Key: key})
	if err != nil {
		t.Errorf("Check: %v", err)
	}
	return resp.GetDecision(), admission{sent, time.Now()}
}

// TestExact lets many clients check one key of a real server for a while. By the clients' own clock no window ever has
// more than its limit. At the end no unit is missing.
func TestExact(t *testing.T) {
	inParallelBubble(t, func(t *testing.T) {
		n := startInProcess(t, quickly)
		var mu sync.Mutex
		var admitted []admission
		var wg sync.WaitGroup
		start := time.Now()
		const lasting = 2500 * time.Millisecond
		for range 2 {
			c := dial(t, n.Addr())
			for range 4 {
				wg.Go(func() {
					for time.Since(start) < lasting && !t.Failed() {
						d, a := timed(t, c, "hammered")
						if d.GetAllowed() {
							mu.Lock()
							admitted = append(admitted, a)
							mu.Unlock()
						}
						time.Sleep(2 * time.Millisecond)
					}
				})
			}
		}
		wg.Wait()
		if err := overAdmitted(admitted); err != nil {
			t.Error(err)
		}
		// 20 at once, 10 when the first second is over, and 20 after two.
		if len(admitted) != 50 {
			t.Errorf("%d admitted in %v, want 50", len(admitted), lasting)
		}

		// Without other traffic a request passes after RetryAfter, and not before.
		c := dial(t, n.Addr())
		for range 2 {
			d, _ := timed(t, c, "hammered")
			for d.GetAllowed() {
				d, _ = timed(t, c, "hammered")
			}
			time.Sleep(time.Duration(d.GetRetryAfterMs()-1) * time.Millisecond)
			if d, _ := timed(t, c, "hammered"); d.GetAllowed() {
				t.Errorf("a millisecond before the wait is over: %v", d)
			}
			time.Sleep(time.Millisecond)
			if d, _ := timed(t, c, "hammered"); !d.GetAllowed() {
				t.Errorf("after the wait: %v", d)
			}
		}
	})
}

// overAdmitted returns an error if a window certainly had more than its limit. It counts only calls that were both sent
// and answered within the window.
func overAdmitted(admitted []admission) error {
	slices.SortFunc(admitted, func(a, b admission) int { return cmp.Compare(a.sent.UnixNano(), b.sent.UnixNano()) })
	for _, w := range quickWindows {
		for i, first := range admitted {
			within := 0
			for _, a := range admitted[i:] {
				if a.received.Sub(first.sent) < w.per {
					within++
				}
			}
			if within > w.limit {
				return fmt.Errorf("%d admitted within %v, want at most %d", within, w.per, w.limit)
			}
		}
	}
	return nil
}

// TestOverAdmittedSees tests overAdmitted, on which TestExact relies.
func TestOverAdmittedSees(t *testing.T) {
	at := func(n int, every time.Duration) (all []admission) {
		for i := range n {
			sent := time.Unix(0, 0).Add(time.Duration(i) * every)
			all = append(all, admission{sent, sent.Add(time.Millisecond)})
		}
		return all
	}
	for _, test := range []struct {
		admitted []admission
		ok       bool
	}{
		{at(20, 0), true},
		{at(21, 0), false},
		{at(100, time.Second/10), true},
		{at(31, time.Second/16), false},
		{at(30, time.Second/16), true},
	} {
		if err := overAdmitted(test.admitted); (err == nil) != test.ok {
			t.Errorf("%d admitted: %v", len(test.admitted), err)
		}
	}
}

// TestRemaining makes as many requests as Remaining says, and requires that exactly these pass.
func TestRemaining(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := startInProcess(t, quickly)
		c := dial(t, n.Addr())
		for i := range 22 {
			d, _ := timed(t, c, "k")
			if want := uint32(max(0, 19-i)); d.GetAllowed() != (i < 20) || d.GetRemaining() != want || d.GetLimit() != 20 {
				t.Errorf("request %d: %v, want %d remaining", i, d, want)
			}
		}
	})
}

// TestKeysAreForgotten requires that the node removes idle keys without further calls.
func TestKeysAreForgotten(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p, err := policy.Parse([]byte("tiers:\n  brief: {windows: [{limit: 1, per: 10ms}], concurrent: 1}\n"))
		if err != nil {
			t.Fatal(err)
		}
		n := startNode(t, server.Config{GRPC: "127.0.0.1:0", Policy: p, MaxKeys: 1})
		defer func() {
			if err := n.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		c := dial(t, n.Addr())
		timed(t, c, "first")
		if d, _ := timed(t, c, "second"); d.GetReason() != sluicev1.Reason_REASON_TABLE_FULL {
			t.Fatalf("while the first key counts: %v", d)
		}
		testwait.Until(t, "there is room for the second key", func() bool {
			d, _ := timed(t, c, "second")
			if !d.GetAllowed() && d.GetReason() != sluicev1.Reason_REASON_TABLE_FULL {
				t.Fatalf("denied for %v", d.GetReason())
			}
			return d.GetAllowed()
		})
	})
}
