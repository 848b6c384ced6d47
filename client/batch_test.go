package client_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func TestCheckBatch(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, client.WithPolicy(client.FailOpen))
		results, err := c.CheckBatch(t.Context(), []client.CheckRequest{
			{Key: "a", Cost: client.Cost(9)},
			{Key: "not\xffutf8"},
			{Key: ""},
			{Key: "b", Cost: client.Cost(2)},
			{Key: "c"},
		})
		if err != nil || len(results) != 5 {
			t.Fatalf("%d results, %v", len(results), err)
		}
		if r := results[0]; r.Err != nil || !r.Decision.Allowed || r.Decision.Remaining != 1 {
			t.Errorf("first: %+v", r)
		}
		for _, i := range []int{1, 2} {
			var e *client.Error
			if !errors.As(results[i].Err, &e) || e.GRPC != codes.InvalidArgument || results[i].Decision.Allowed {
				t.Errorf("wrong check %d: %+v", i, results[i])
			}
		}
		if s := results[1].Err.Error(); !strings.Contains(s, "/checks/1/key: ") {
			t.Errorf("wrong check 1 is reported as %s", s)
		}
		if r := results[3]; r.Err != nil || r.Decision.Allowed || r.Decision.Reason != client.RateLimited {
			t.Errorf("fourth: %+v", r)
		}
		if r := results[4]; r.Err != nil || !r.Decision.Allowed || r.Decision.Remaining != 0 {
			t.Errorf("fifth: %+v", r)
		}
		if none, err := c.CheckBatch(t.Context(), nil); err != nil || len(none) != 0 {
			t.Errorf("empty batch: %v, %v", none, err)
		}
	})
}

func TestCheckBatchUndecided(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Before("CheckBatch", fakelimiter.Fail(codes.Unavailable))
		checks := []client.CheckRequest{{Key: "a"}, {Key: "not\xffutf8"}}

		closed, err := newClient(t, limiter).CheckBatch(t.Context(), checks)
		if closed != nil || !errors.Is(err, client.ErrUndecided) {
			t.Errorf("fail closed: %+v, %v", closed, err)
		}
		open, err := newClient(t, limiter, client.WithPolicy(client.FailOpen)).CheckBatch(t.Context(), checks)
		if err != nil || len(open) != 2 {
			t.Fatalf("fail open: %+v, %v", open, err)
		}
		if r := open[0]; r.Err != nil || !r.Decision.Allowed || r.Decision.Decided() {
			t.Errorf("fail open: %+v", r)
		}
		if r := open[1]; r.Err == nil || r.Decision.Allowed {
			t.Errorf("fail open let a wrong check pass: %+v", r)
		}
	})
}

// To prepare a large batch can take all of its time, although the caller's context has no deadline.
func TestCheckBatchWithoutTime(t *testing.T) {
	c := newClient(t, fakelimiter.Start(t))
	_, err := c.CheckBatch(client.WithCallTimeout(t.Context(), time.Nanosecond), []client.CheckRequest{{Key: "k"}})
	if !errors.Is(err, client.ErrUndecided) || strings.Contains(err.Error(), "context") || !strings.Contains(err.Error(), "WithCallTimeout") {
		t.Errorf("CheckBatch = %v", err)
	}
}

// The answer to a large batch is longer than grpc accepts by default.
func TestCheckBatchLargeAnswer(t *testing.T) {
	shorttest.Skip(t)
	limiter := fakelimiter.Start(t)
	c := newClient(t, limiter, client.WithTimeout(testwait.Deadline))
	checks := make([]client.CheckRequest, 50_000)
	for i := range checks {
		checks[i] = client.CheckRequest{Key: "k", Cost: client.Cost(2), Explain: true}
	}
	results, err := c.CheckBatch(context.Background(), checks)
	if err != nil || len(results) != len(checks) {
		t.Fatalf("%d results, %v", len(results), err)
	}
	last := results[len(results)-1].Decision
	want := client.WindowState{
		Limit: 10, Per: time.Minute, Used: 10, Remaining: 0, Reset: last.Reset, RetryAfter: last.RetryAfter,
	}
	if last.Reason != client.RateLimited || len(last.Windows) != 4 || last.Windows[3] != want {
		t.Errorf("the last is %+v, want four windows like %+v", last, want)
	}
}

// Results are in the order of the checks, whichever nodes they come from.
func TestBatchIsGatheredInOrder(t *testing.T) {
	clusterBubble(t, 3, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		cluster.Units = 1000
		var checks []client.CheckRequest
		for i := range 100 {
			check := client.CheckRequest{Key: fmt.Sprint("key-", i)}
			switch i % 10 {
			case 3:
				check.Cost = client.Cost(2000) // denied
			case 7:
				check.Key = "" // wrong
			}
			checks = append(checks, check)
		}
		results, err := c.CheckBatch(t.Context(), checks)
		if err != nil {
			t.Fatal(err)
		}
		for i, r := range results {
			switch i % 10 {
			case 3:
				if r.Err != nil || r.Decision.Reason != client.CostExceedsLimit {
					t.Errorf("%d: %+v, want a denial", i, r)
				}
			case 7:
				if r.Err == nil {
					t.Errorf("%d: %+v, want an error", i, r)
				}
			default:
				if r.Err != nil || !r.Decision.Allowed {
					t.Errorf("%d: %+v, want it allowed", i, r)
				}
			}
		}
	})
}

// Only the checks of a batch that a node could not decide are sent again.
func TestBatchTriesAgainWhatWasNotDecided(t *testing.T) {
	clusterBubble(t, 2, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		var failed atomic.Bool
		cluster.Before("batched", func(_ context.Context, req proto.Message) error {
			if req.(*sluicev1.CheckRequest).GetKey() == "late" && !failed.Swap(true) {
				return status.Error(codes.Unavailable, "not yet")
			}
			return nil
		})
		results, err := c.CheckBatch(t.Context(), []client.CheckRequest{{Key: "a"}, {Key: "late"}, {Key: "b"}, {Key: "c"}})
		if err != nil {
			t.Fatal(err)
		}
		for i, r := range results {
			if r.Err != nil || !r.Decision.Allowed {
				t.Errorf("%d: %+v", i, r)
			}
		}
		if !failed.Load() || cluster.Used() != 4 {
			t.Errorf("%d units used for 4 checks", cluster.Used())
		}
	})
}

// The other node answers the part of a batch whose holder hangs.
func TestBatchWithAHangingNode(t *testing.T) {
	clusterBubble(t, 2, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		cluster.Nodes[0].Hang()
		results, err := c.CheckBatch(t.Context(), []client.CheckRequest{{Key: cluster.Key(0)}, {Key: cluster.Key(1)}})
		if err != nil || results[0].Err != nil || results[1].Err != nil {
			t.Errorf("%+v, %v", results, err)
		}
	})
}

func TestBatchIsBounded(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		_, err := newClient(t, limiter).CheckBatch(t.Context(), make([]client.CheckRequest, 100_001))
		var e *client.Error
		if !errors.As(err, &e) || e.GRPC != codes.InvalidArgument || !strings.HasPrefix(e.Message, "/checks: ") {
			t.Errorf("%v", err)
		}
	})
}
