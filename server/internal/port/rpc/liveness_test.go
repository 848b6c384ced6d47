package rpc

import (
	"testing"
	"testing/synctest"
	"time"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func TestAnOverloadedNodeIsNotWorthWaitingFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := serveInMemory(t, small)
		ping := func(want bool) {
			t.Helper()
			res, err := sluicev1.NewLivenessServiceClient(r.conn).Ping(t.Context(), &sluicev1.PingRequest{})
			if err != nil || res.GetWorthWaiting() != want {
				t.Errorf("got %v, %v; want %v", res, err, want)
			}
		}
		ping(true)
		end := r.cpu.Overload()
		ping(false)
		end()
		time.Sleep(2 * time.Second)
		ping(true)
	})
}
