package gateway_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/limiter/contract"
)

func TestPlainRequestsAreRefundedWhileTheUpstreamIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const address = "127.0.0.1:9000"
		network := newMemoryNetwork(t)
		r := newRig(t, setup{network: network, at: "http://" + address})
		full := r.left(t, pro)
		for range 100 {
			r.request(t, "GET", "/", pro, nil).wantError(t, contract.UpstreamError)
		}
		if used := full - r.left(t, pro); used != 1 {
			t.Errorf("the outage has cost %d units, want only that of the first request", used)
		}

		lis, err := network.Listen(address)
		if err != nil {
			t.Fatal(err)
		}
		api := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if req.Header.Get(gateway.LeaseHeader) != "" {
				t.Error("a plain request has a lease's ID")
			}
			w.WriteHeader(http.StatusAccepted)
		})}
		go api.Serve(lis)
		defer api.Close()
		for range 3 {
			if res := r.request(t, "GET", "/", pro, nil); res.status != http.StatusAccepted {
				t.Errorf("status %d", res.status)
			}
		}
		if used, held := full-r.left(t, pro), r.held(t, pro); used != 4 || held != 0 {
			t.Errorf("%d units are used and %d leases are held, want 4 and 0", used, held)
		}
	})
}

// fullLimiter has no memory for leases.
type fullLimiter struct{ gateway.Limiter }

func (fullLimiter) Acquire(context.Context, client.AcquireRequest) (client.Grant, error) {
	return client.Grant{Reason: client.TableFull, Exactness: client.Exact}, nil
}

func TestPlainRequestsNeedNoMemoryForLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{at: nowhere, limiter: func(c *client.Client) gateway.Limiter { return fullLimiter{c} }})
		for range 3 {
			r.request(t, "GET", "/", pro, nil).wantError(t, contract.UpstreamError)
		}
	})
}

func TestTheUpstreams413DoesNotBlameTheTier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusRequestEntityTooLarge) }})
		body := r.request(t, "POST", "/", pro, strings.NewReader("small")).wantError(t, contract.PayloadTooLarge)
		if want := "The upload is larger than this API accepts."; body.Message != want {
			t.Errorf("the message is %q, want %q", body.Message, want)
		}
	})
}
