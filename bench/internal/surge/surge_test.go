package surge

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/bench/internal/wire"
	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

type fakeClient func(wire.Call) wire.Outcome

func (f fakeClient) Send(call wire.Call) { call.Done(f(call), nil) }
func (fakeClient) Close()                {}

func fakeGateway(f fakeClient) *gateway { return &gateway{path: Check, clients: []wire.Client{f}} }

func TestStalledGeneratorKeepsItsSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stallEnds := time.Now().Add(305 * time.Millisecond)
		g := fakeGateway(func(call wire.Call) wire.Outcome {
			time.Sleep(time.Until(stallEnds))
			if time.Now().After(call.Deadline) {
				return wire.TimedOut
			}
			return wire.Served
		})
		loop := openLoop{gateway: g, period: time.Second, deadline: 100 * time.Millisecond}
		phases := loop.run(t.Context(), []float64{100, 300})
		if got := phases[0]; got.Tally != (Tally{Served: 79, TimedOut: 21}) || got.Late != 29 {
			t.Errorf("with the stall: %+v, %d late", got.Tally, got.Late)
		}
		if got := phases[1]; got.Tally != (Tally{Served: 300}) || got.Late != 0 {
			t.Errorf("after the stall: %+v, %d late", got.Tally, got.Late)
		}
	})
}

func TestOverchargesDoNotHideLostCounts(t *testing.T) {
	if got := balanceOf([]int{5, 5, 5}, []int{8, 5, 3}); got != (Balance{Overcharged: 3, Lost: 2}) {
		t.Errorf("%+v", got)
	}
}

func TestLeaseKeeperReportsFailures(t *testing.T) {
	expired := func(call wire.Call) wire.Outcome {
		result := &sluicev1.LeaseRenewalResult_Error{Error: status.New(codes.FailedPrecondition, "expired").Proto()}
		call.Response.(*sluicev1.RenewResponse).Results = []*sluicev1.LeaseRenewalResult{{Result: result}}
		return wire.Served
	}
	for name, c := range map[string]struct {
		node           fakeClient
		unserved, lost int
	}{
		"rejected":           {func(wire.Call) wire.Outcome { return wire.Rejected }, 2, 0},
		"nothing to release": {func(wire.Call) wire.Outcome { return wire.Served }, 0, 1},
		"expired":            {expired, 1, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			keeper := leaseKeeper{gateway: fakeGateway(c.node), plan: Plan{For: renewEvery}, ids: []string{"id"}}
			if got := keeper.run(t.Context()); got.Unserved() != c.unserved || got.Lost != c.lost {
				t.Errorf("%s: %+v", name, got)
			}
		})
	}
}

func TestProbeOfAnUnreadyNodeFails(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		cancel()
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer node.Close()
	if got := probeReadiness(ctx, []string{node.Listener.Addr().String()}, testwait.Deadline); got.Failed == 0 || got.Served > 0 {
		t.Errorf("%+v", got)
	}
}

func TestRunNeedsTaskset(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if _, err := Run(t.Context(), Config{}); !errors.Is(err, ErrCannotPin) {
		t.Errorf("error %v, want ErrCannotPin", err)
	}
}

func TestInvalidPlans(t *testing.T) {
	for name, change := range map[string]func(*Plan){
		"no deadline":     func(p *Plan) { p.Deadline = 0 },
		"negative conns":  func(p *Plan) { p.Conns = -1 },
		"unknown path":    func(p *Plan) { p.Paths[0] = "batch" },
		"no rate":         func(p *Plan) { p.Phases[0].Times = 0 },
		"duplicate phase": func(p *Plan) { p.Phases = append(p.Phases, p.Phases[0]) },
	} {
		plan := Plan{Paths: []Path{Check}, Nodes: 1, Deadline: time.Second, For: time.Second, Phases: []Phase{{Name: "a", Times: 1}}}
		if err := plan.Validate(); err != nil {
			t.Fatal(err)
		}
		if change(&plan); plan.Validate() == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
