package client_test

import (
	"context"
	"regexp"
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A wayToCheck sends one check. hook names the fake's hook that sees it.
type wayToCheck struct {
	hook  string
	check func(context.Context, *client.Client, client.CheckRequest)
}

var waysToCheck = map[string]wayToCheck{
	"stream":   {"Check", func(ctx context.Context, c *client.Client, r client.CheckRequest) { c.Check(ctx, r) }},
	"unary":    {"Check", func(ctx context.Context, c *client.Client, r client.CheckRequest) { c.Check(alone(ctx), r) }},
	"CheckAll": {"CheckAll", func(ctx context.Context, c *client.Client, r client.CheckRequest) { c.CheckAll(ctx, r) }},
}

// idempotencyKeys returns the idempotency key of each check that the limiter has received.
func idempotencyKeys(limiter *fakelimiter.Limiter) (keys []string) {
	for _, call := range limiter.Calls("Check") {
		keys = append(keys, call.Request.(*sluicev1.CheckRequest).GetIdempotencyKey())
	}
	for _, call := range limiter.Calls("CheckAll") {
		for _, check := range call.Request.(*sluicev1.CheckAllRequest).GetChecks() {
			keys = append(keys, check.GetIdempotencyKey())
		}
	}
	return keys
}

// wantTries checks that each request had its own idempotency key, and sent it this many times.
func wantTries(t *testing.T, limiter *fakelimiter.Limiter, want ...int) {
	t.Helper()
	keys, valid := idempotencyKeys(limiter), regexp.MustCompile(`^[\w-]{16}$`)
	var got []int
	for i, key := range keys {
		if !valid.MatchString(key) {
			t.Fatalf("check %d has the idempotency key %q", i, key)
		}
		if slices.Index(keys, key) == i {
			got = append(got, 0)
		}
		got[len(got)-1]++
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the idempotency keys %q, want groups of %v", keys, want)
	}
}

func TestOnlyTriesShareAnIdempotencyKey(t *testing.T) {
	for name, way := range waysToCheck {
		for fault, fail := range map[string]fakelimiter.Hook{"retry": fakelimiter.Fail(codes.Unavailable), "hedge": fakelimiter.Lose} {
			t.Run(name+"/"+fault, func(t *testing.T) {
				clusterBubble(t, 2, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
					cluster.Before(way.hook, func(ctx context.Context, req proto.Message) error {
						cluster.Before(way.hook, nil)
						return fail(ctx, req)
					})
					for range 3 {
						way.check(client.WithRequestID(t.Context(), "from-the-customer"), c, client.CheckRequest{Key: "k"})
					}
					wantTries(t, cluster.Limiter, 2, 1, 1)
				})
			})
		}
	}
}

func TestIdempotencyKeySurvivesAPendingLookup(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		lookUpKeys(limiter, during(func() {}))
		mustCheck(t, newClient(t, limiter), "new")
		wantTries(t, limiter, 2)
	})
}

func TestPeeksHaveNoIdempotencyKey(t *testing.T) {
	for name, way := range waysToCheck {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			c := newClient(t, limiter)
			for _, meters := range []map[string]uint32{{"tokens": 1}, {"tokens": 0}, nil} {
				way.check(t.Context(), c, client.CheckRequest{Key: "k", Cost: client.Cost(0), Meters: client.MetersOf(meters)})
			}
			if keys := idempotencyKeys(limiter); keys[0] == "" || keys[1] != "" || keys[2] != "" {
				t.Errorf("%s: got %q, want an idempotency key only for the check that takes a token", name, keys)
			}
		})
	}
}

func TestPeekNextToACountedCheckHasAnIdempotencyKey(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		newClient(t, limiter).CheckAll(t.Context(), client.CheckRequest{Key: "a", Cost: client.Cost(0)}, client.CheckRequest{Key: "b"})
		wantTries(t, limiter, 2)
	})
}
