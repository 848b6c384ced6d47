package cluster

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A twoKeyRun is an acquisition through the first node, for a key and an organization on the others.
type twoKeyRun struct {
	*linked
	template peer.Call
}

// forEachKindOfRun runs test on partitions that may have lost leases, where releasing an unknown
// lease leaves a tombstone.
func forEachKindOfRun(t *testing.T, test func(t *testing.T, r twoKeyRun)) {
	for name, noSlot := range map[string]bool{"slot": false, "reservation": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw gossip.Network) {
				l := startLinked(t, nw, 1)
				for _, n := range l.nodes {
					n.table.Doubt(l.heldBy(n)[0], limiter.Recovering, n.Clock(), false)
				}
				test(t, twoKeyRun{l, peer.Call{
					Kind: peer.Acquire, Tier: "t", Of: l.tier, Cost: 1, HasCost: true, NoSlot: noSlot,
					Run: limiter.RunHashOf(1, 2), RunID: "run", Nonce: 7, SharesNonce: true, TTL: time.Minute,
					Meters: limiter.Meters{{Name: "tokens", Cost: 1}},
				}})
			})
		})
	}
}

func (r twoKeyRun) calls() (calls []*peer.Call) {
	for i, n := range r.nodes[1:] {
		c := r.template
		c.Key.Partition, c.IsOrganization, c.Deadline = r.heldBy(n)[0], i == 1, n.Clock().Add(time.Second)
		calls = append(calls, &c)
	}
	return calls
}

// unansweredTry returns a try whose calls haven't reached the holders.
func (r twoKeyRun) unansweredTry() *pendingTry {
	try := &pendingTry{node: r.nodes[0], calls: r.calls(), outcome: failed}
	for _, c := range try.calls {
		try.asked = append(try.asked, peer.PendingCall(c))
		try.answers = append(try.answers, peer.Answer{Unknown: true})
	}
	return try
}

func (r twoKeyRun) acquire() []peer.Answer { return r.nodes[0].AskAll(r.t.Context(), r.calls()) }

func (r twoKeyRun) wantCounted(units uint32) {
	r.t.Helper()
	for i, c := range r.calls() {
		n := r.nodes[i+1]
		if d := n.table.Check(c.Key, r.tier, 0, n.Clock()); d.Limit-d.Remaining != units {
			r.t.Errorf("key %d has counted %d units, want %d", i, d.Limit-d.Remaining, units)
		}
		if d := n.table.Check(c.Key.Meter("tokens"), r.tier.Meter("tokens"), 0, n.Clock()); d.Limit-d.Remaining != units {
			r.t.Errorf("key %d has counted %d tokens, want %d", i, d.Limit-d.Remaining, units)
		}
	}
}

func (r twoKeyRun) wantHeld(answers []peer.Answer) {
	r.t.Helper()
	for i, c := range r.calls() {
		n, a := r.nodes[i+1], answers[i]
		ref := limiter.LeaseRef{Key: c.Key, Run: c.Run, Nonce: a.Grant.Nonce, NoSlot: c.NoSlot}
		if _, err := n.table.Renew(ref, time.Minute, nil, n.Clock()); err != nil || !a.Grant.Granted {
			r.t.Errorf("key %d: granted %t with error %v, renewal: %v", i, a.Grant.Granted, a.Err, err)
		}
	}
	r.wantCounted(1)
}

func TestAnUnansweredTryLeavesTheLeasesOfItsRetry(t *testing.T) {
	forEachKindOfRun(t, func(_ *testing.T, r twoKeyRun) {
		granted := r.acquire()
		<-r.unansweredTry().giveBack()
		r.wantHeld(granted)
	})
}

func TestATryLeavesLeasesThatItsRetryHasJoined(t *testing.T) {
	forEachKindOfRun(t, func(t *testing.T, r twoKeyRun) {
		first := r.nodes[0].begin(t.Context(), r.calls())
		granted := r.acquire()
		<-first.giveBack()
		r.wantHeld(granted)
	})
}

func TestARetryIsGrantedAfterACancelThatFoundNoLease(t *testing.T) {
	forEachKindOfRun(t, func(_ *testing.T, r twoKeyRun) {
		<-r.unansweredTry().cancel(func(int) bool { return true })
		r.wantHeld(r.acquire())
	})
}

func TestARetryIsGrantedAfterLeasesWereGivenBack(t *testing.T) {
	forEachKindOfRun(t, func(t *testing.T, r twoKeyRun) {
		<-r.nodes[0].begin(t.Context(), r.calls()).giveBack()
		r.wantCounted(0)
		r.wantHeld(r.acquire())
	})
}

// Forward auth and ext_authz have a new nonce in each try, and their proxies never clean up.
func TestAnUnansweredTryWithItsOwnNonceGivesBackOnlyItsOwnLeases(t *testing.T) {
	forEachKindOfRun(t, func(t *testing.T, r twoKeyRun) {
		r.template.SharesNonce = false
		first := r.unansweredTry()
		r.nodes[0].askOnce(t.Context(), first.asked)
		r.wantCounted(1)
		<-first.giveBack()
		r.wantCounted(0)

		r.template.Nonce++
		granted := r.acquire()
		<-first.giveBack()
		r.wantHeld(granted)
	})
}

func TestATryThatMayLeaveALeaseIsNotARejection(t *testing.T) {
	forEachKindOfRun(t, func(t *testing.T, r twoKeyRun) {
		for _, failure := range []peer.Answer{{Err: ErrOverloaded}, {Undecided: true}} {
			try := r.unansweredTry()
			try.answers[0] = failure
			if a := try.finish()[0]; tookNothing(a) || !a.Unknown {
				t.Errorf("got %+v, want Unknown", a)
			}
		}
	})
}
