package rpc

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func TestACallExpiresWithEnvoysTry(t *testing.T) {
	for timeout, counted := range map[string]int{"300": 0, "900": 1, "0": 1, "-1": 1, "soon": 1, "99999999999999999999": 1} {
		synctest.Test(t, func(t *testing.T) {
			r := serveInMemory(t, small)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			time.AfterFunc(310*time.Millisecond, r.cpu.Stall())
			_, err := r.Check(metadata.AppendToOutgoingContext(ctx, "x-envoy-expected-rq-timeout-ms", timeout), &sluicev1.CheckRequest{Key: "key"})
			if keys := r.table.Keys(); keys != counted {
				t.Errorf("timeout %s: %d keys were counted, with the error %v", timeout, keys, err)
			}
		})
	}
}

func TestASidecarIsToldNotToRetryARejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := serveInMemory(t, small)
		defer r.cpu.Overload()()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var trailer metadata.MD
		_, err := r.Check(metadata.AppendToOutgoingContext(ctx, attemptCountKey, "1"), &sluicev1.CheckRequest{Key: "key"}, grpc.Trailer(&trailer))
		if !rpcerror.IsOverloaded(err) || trailer["x-envoy-ratelimited"] == nil || r.table.Keys() != 0 {
			t.Errorf("got %v, with the trailer %v", err, trailer)
		}
	})
}

func TestAClientCanGiveUpBeforeItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := serveInMemory(t, small)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		time.AfterFunc(310*time.Millisecond, r.cpu.Stall())
		_, err := r.Check(metadata.AppendToOutgoingContext(ctx, "x-sluice-timeout-ms", "300"), &sluicev1.CheckRequest{Key: "key"})
		if keys := r.table.Keys(); keys != 0 {
			t.Errorf("%d keys were counted, with the error %v", keys, err)
		}
	})
}

func TestAnOverloadedNodeServesEnvoysRetries(t *testing.T) {
	for attempt, rejected := range map[string]bool{"1": true, "2": false} {
		synctest.Test(t, func(t *testing.T) {
			r := serveInMemory(t, small)
			defer time.Sleep(time.Second) // for the overload to end
			time.AfterFunc(100*time.Millisecond, r.cpu.Overload())
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := r.Check(metadata.AppendToOutgoingContext(ctx, attemptCountKey, attempt), &sluicev1.CheckRequest{Key: "key"})
			if (err != nil) != rejected {
				t.Errorf("try %s: %v", attempt, err)
			}
		})
	}
}
