package gateway_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/testkit/memnet"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
)

const (
	differentPolicy = "the nodes use a different policy"
	missingPolicy   = "the nodes have a policy file and this gateway has none"
)

// comparePolicies makes r's gateway compare its policy with that of the node at target.
func comparePolicies(t *testing.T, r *rig, target string, options ...grpc.DialOption) {
	reporter := new(gateway.Reporter)
	c, err := client.New(target, client.WithDialOptions(options...), reporter.ClientOption())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	go reporter.ComparePolicies(t.Context(), r.gateway)
}

// compareWithFake is comparePolicies with a node whose fingerprint the test sets. Until then the node
// lacks the method, as one of the previous release does.
func compareWithFake(t *testing.T, r *rig) *atomic.Value {
	fingerprint := new(atomic.Value)
	respond := func(_ context.Context, _ string, _, res any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
		text, ok := fingerprint.Load().(string)
		if !ok {
			return status.Error(codes.Unimplemented, "unknown method")
		}
		res.(*gatewayv1.GetPolicyResponse).Fingerprint = text
		return nil
	}
	comparePolicies(t, r, "passthrough:///"+r.node, grpc.WithContextDialer(r.network.(*memnet.Network).Dial), grpc.WithChainUnaryInterceptor(respond))
	return fingerprint
}

func TestAPolicyThatNeverAgreedIsReportedAtOnceAndThenHourly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{})
		nodes := compareWithFake(t, r)
		synctest.Sleep(time.Hour)
		r.logs.want(t, differentPolicy, 0)
		nodes.Store("another")
		synctest.Sleep(gateway.CompareEvery)
		r.logs.want(t, differentPolicy, 1)
		synctest.Sleep(time.Hour - gateway.CompareEvery)
		r.logs.want(t, differentPolicy, 1)
		synctest.Sleep(gateway.CompareEvery)
		r.logs.want(t, differentPolicy, 2)
		r.logs.want(t, missingPolicy, 0)
	})
}

func TestAChangedPolicyHasTimeToReachBothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var own string
		r := newRig(t, setup{config: func(c *config.Config) { own = c.Policy.Fingerprint() }})
		nodes := compareWithFake(t, r)
		for round := range 2 {
			nodes.Store(own)
			synctest.Sleep(time.Minute)
			nodes.Store("another")
			synctest.Sleep(gateway.PolicyGrace - gateway.CompareEvery)
			r.logs.want(t, differentPolicy, round)
			synctest.Sleep(gateway.CompareEvery)
			r.logs.want(t, differentPolicy, round+1)
		}
	})
}

func TestNoPolicyIsComparedWhileLimitingIsOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{config: func(c *config.Config) { c.LimitingOff = true }})
		compareWithFake(t, r).Store("another")
		synctest.Sleep(time.Hour)
		r.logs.want(t, differentPolicy, 0)
	})
}
