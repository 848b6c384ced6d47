package server_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const metersPolicy = `
tiers:
  ten: {windows: [{limit: 10, per: 10m}], concurrent: 3, meters: {tokens: [{limit: %d, per: 10m}], search: [{limit: 1, per: 10m}]}}
  trial: {windows: [{limit: 10, per: 10m}], meters: {search: unlimited, tokens: [{limit: 100, per: 10m}]}, shadow: true, concurrent: none}
default_tier: ten
`

type units = map[string]uint32

func withMeters(t *testing.T) func(*server.Config) {
	return func(c *server.Config) { c.Policy = parsed(t, fmt.Sprintf(metersPolicy, 100)) }
}

func (m *member) decide(t *testing.T, req *sluicev1.CheckRequest) *sluicev1.Decision {
	t.Helper()
	resp, err := m.rpc.Check(t.Context(), req)
	if err != nil {
		t.Fatalf("%v: %v", req, err)
	}
	return resp.GetDecision()
}

// left returns what a key has left of its requests and of two meters.
func (m *member) left(t *testing.T, key string) [3]uint32 {
	t.Helper()
	d := m.decide(t, &sluicev1.CheckRequest{Key: key, Cost: proto.Uint32(0), Meters: units{"tokens": 0, "search": 0}, Explain: true})
	return [3]uint32{d.GetRemaining(), d.GetMeters()["tokens"].GetRemaining(), d.GetMeters()["search"].GetRemaining()}
}

// reserve returns a lease that has 60 tokens.
func (m *member) reserve(t *testing.T, key string) string {
	t.Helper()
	run, err := m.rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: key, RunId: "r", TtlMs: 600_000, Meters: units{"tokens": 60}})
	if err != nil || !run.GetGranted() || run.GetDecision().GetMeters()["tokens"].GetRemaining() != 40 {
		t.Fatalf("%s: %v, %v", key, run, err)
	}
	return run.GetLeaseId()
}

// settle says that a lease has used 10 tokens, and a search that it has not reserved.
func (m *member) settle(t *testing.T, lease string) {
	t.Helper()
	ended, err := m.rpc.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: lease, Meters: units{"tokens": 10, "search": 1}})
	if err != nil || !ended.GetMetersSettled() {
		t.Fatalf("release: %v, %v", ended, err)
	}
}

// Each node is asked for each key, so two of three calls are forwarded.
func TestMetersInACluster(t *testing.T) {
	for _, minMembers := range []int{0, 2} {
		t.Run(fmt.Sprint("min-members ", minMembers), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newNodes(t)
				c.min = minMembers
				for _, name := range []string{"a", "b", "c"} {
					c.launch(name, withPolicyFile(t, fmt.Sprintf(metersPolicy, 100)))
				}
				c.settle()
				for i := range 3 {
					deniesByMeters(t, c.any(i), key(i))
					decidesMetersTogether(t, c, i)
				}
				for _, m := range c.by {
					m.loadPolicy(fmt.Sprintf(metersPolicy, 200))
				}
				for i := range 3 {
					if got := c.any(i).left(t, key(0)); got != [3]uint32{9, 190, 0} {
						t.Errorf("after another policy: %v", got)
					}
				}
			})
		})
	}
}

// deniesByMeters also shows that a remembered denial answers no call with other meters or costs.
func deniesByMeters(t *testing.T, m *member, key string) {
	t.Helper()
	for _, key := range []string{key, key + "a", key + "b", key + "c"} {
		lease := m.reserve(t, key)
		d := m.decide(t, &sluicev1.CheckRequest{Key: key, Meters: units{"tokens": 41, "search": 1}})
		if tokens := d.GetMeters()["tokens"]; d.GetDeniedBy() != "tokens" || tokens.GetReserved() != 60 || len(d.GetWindows()) != 1 || len(tokens.GetWindows()) != 1 {
			t.Errorf("beside a reservation: %v", d)
		}
		m.settle(t, lease)
		for range 2 {
			if d := m.decide(t, &sluicev1.CheckRequest{Key: key, Meters: units{"search": 1}}); d.GetDeniedBy() != "search" || d.GetRemaining() != 10 {
				t.Errorf("a second search: %v", d)
			}
		}
		if d := m.decide(t, &sluicev1.CheckRequest{Key: key, Meters: units{"tokens": 0}}); !d.GetAllowed() || d.GetMeters()["tokens"].GetRemaining() != 90 {
			t.Errorf("another meter: %v", d)
		}
	}
}

// decidesMetersTogether has node i decide calls over so many keys that several nodes hold them.
func decidesMetersTogether(t *testing.T, c *nodes, i int) {
	t.Helper()
	m, checks, runs := c.any(i), new(sluicev1.CheckAllRequest), new(sluicev1.AcquireAllRequest)
	for k := range 7 {
		key := key(100*(i+1) + k)
		checks.Checks = append(checks.Checks, &sluicev1.CheckRequest{Key: key, Meters: units{"tokens": 30}, Explain: true})
		runs.Runs = append(runs.Runs, &sluicev1.AcquireRequest{Key: key, RunId: "r", TtlMs: 60_000, Meters: units{"tokens": 30}})
	}
	checks.Checks = append(checks.Checks, &sluicev1.CheckRequest{Key: "on trial", Tier: "trial", Meters: units{"tokens": 101}})
	checks.Checks[6].Meters["search"], runs.Runs[6].Meters["search"] = 1, 1
	for _, allowed := range []bool{true, false} {
		all, err := m.rpc.CheckAll(t.Context(), checks)
		if err != nil || all.GetAllowed() != allowed || !all.GetDecisions()[7].GetAllowed() {
			t.Fatalf("%v, %v", all, err)
		}
		for _, d := range all.GetDecisions()[:7] {
			if tokens := d.GetMeters()["tokens"]; d.GetRemaining() != 9 || tokens.GetRemaining() != 70 || len(tokens.GetWindows()) != 1 {
				t.Errorf("allowed %v: %v", allowed, d)
			}
		}
	}
	denied, err := m.rpc.AcquireAll(t.Context(), runs)
	if err != nil || denied.GetGranted() || denied.GetResults()[6].GetDecision().GetDeniedBy() != "search" {
		t.Fatalf("%v, %v", denied, err)
	}
	for _, run := range runs.Runs[:6] {
		testwait.Until(t, "what denied calls took is given back", func() bool { return m.left(t, run.GetKey()) == [3]uint32{9, 70, 1} })
	}
	runs.Runs = runs.Runs[:6]
	granted, err := m.rpc.AcquireAll(t.Context(), runs)
	if err != nil || !granted.GetGranted() {
		t.Fatalf("%v, %v", granted, err)
	}
	for k, run := range granted.GetResults() {
		m.settle(t, run.GetLeaseId())
		if got := m.left(t, runs.Runs[k].GetKey()); got != [3]uint32{9, 60, 0} {
			t.Errorf("after a settlement: %v", got)
		}
	}
}

// settleAgain repeats what settle has said, in whole, in part and with other amounts.
func (m *member) settleAgain(t *testing.T, lease string) {
	t.Helper()
	for want, repeats := range map[bool][]units{
		true:  {{"tokens": 10, "search": 1}, {"tokens": 10}, {"search": 1}},
		false: {{"tokens": 20}, {"search": 2}, {"search": 0}},
	} {
		for _, used := range repeats {
			ended, err := m.rpc.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: lease, Meters: used})
			if err != nil || ended.GetMetersSettled() != want {
				t.Fatalf("repeated release with %v: %v, %v", used, ended, err)
			}
		}
	}
}

// Leases are settled after handoffs, after a restart from disk, and after copies have taken over.
func TestMetersOutliveTheirHolder(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		keep := keepIn(t.TempDir())
		c := newNodes(t)
		defer c.stopAll()
		leases := make([]string, 30)
		a := c.start("a", keep, withMeters(t))
		for i := range leases {
			leases[i] = a.reserve(t, key(i))
		}
		early := a.reserve(t, "early")
		a.settle(t, early)
		for round, change := range []func(){
			func() { c.start("b", keep, withMeters(t)) },
			func() {
				c.stopAll()
				c.launch("a", keep, withMeters(t))
				c.start("b", keep, withMeters(t))
			},
			func() {
				c.start("c", withMeters(t))
				c.by["c"].kill()
				delete(c.by, "c")
				c.settle()
			},
		} {
			change()
			c.any(round).settleAgain(t, early)
			for i, lease := range leases {
				want := [3]uint32{10, 90, 0}
				switch {
				case i/10 == round:
					c.any(i).settle(t, lease)
				case i/10 > round:
					want = [3]uint32{10, 40, 1}
				default:
					c.any(i).settleAgain(t, lease)
				}
				if got := c.any(i).left(t, key(i)); got != want {
					t.Fatalf("after change %d: %s has %v, want %v", round, key(i), got, want)
				}
			}
		}
	})
}

// Each node is asked in turn, so two of three releases are forwarded.
func TestSettlementAfterATierIsRenamed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		for _, name := range []string{"a", "b", "c"} {
			c.launch(name, withPolicyFile(t, fmt.Sprintf(metersPolicy, 100)))
		}
		c.settle()
		reserved, unreserved := c.any(0).reserve(t, key(0)), c.any(0).reserve(t, key(1))
		for _, m := range c.by {
			m.loadPolicy(strings.ReplaceAll(fmt.Sprintf(metersPolicy, 100), "ten", "renamed"))
		}
		for i := range 3 {
			for lease, used := range map[string]units{reserved: {"tokens": 90}, unreserved: {"tokens": 90, "search": 1}} {
				got, err := c.any(i).rpc.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: lease, Cost: proto.Uint32(2), Meters: used})
				want := &sluicev1.ReleaseResponse{Released: i == 0, Settled: true, MetersSettled: lease == reserved}
				if err != nil || !proto.Equal(got, want) {
					t.Errorf("release %d with %v: %v, %v; want %v", i, used, got, err, want)
				}
			}
		}
		for i := range 2 {
			if got := c.any(0).left(t, key(i)); got != [3]uint32{8, 10, 1} {
				t.Errorf("key %d has %v left", i, got)
			}
		}
	})
}
