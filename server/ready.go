package server

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/server/internal/port/healthcheck"
)

// The phases of a node.
const (
	joining = iota
	ready
	draining
)

// currentPhase returns the phase. It ends that of joining as soon as it is settled who decides, and does not wait for awaitReady
// to notice: whoever has seen the node settled finds it ready.
func (n *Node) currentPhase() int32 {
	if n.phase.Load() == joining && n.cluster.Settled() {
		n.phase.CompareAndSwap(joining, ready)
	}
	return n.phase.Load()
}

// notReady returns why the node is not ready for calls, "" if it is. The health checks of all ports ask it. A node that is alone since
// the network broke stays ready, unless --min-members says otherwise: it decides, and the others may not be in reach of its callers
// either.
func (n *Node) notReady() string {
	switch phase := n.currentPhase(); {
	case phase == draining:
		return "draining"
	case n.cluster == nil:
		return n.awaitedRules()
	case n.cluster.Refusing() != "":
		return n.cluster.Refusing()
	case phase == joining:
		return "joining: " + n.whyJoining()
	case n.cluster.IsCutOff():
		return "cut off from all other nodes: " + cmp.Or(n.unreachedPeer(), "no traffic arrives from them")
	}
	return n.awaitedRules()
}

// isSetAsideFor reports whether a health check of the HTTP port should send traffic to other nodes.
func (n *Node) isSetAsideFor(check *http.Request) bool {
	return n.cluster != nil && n.cluster.IsSetAside() && n.ownNames().ChoosesOverHTTP(check)
}

func (n *Node) ownNames() healthcheck.Names {
	return healthcheck.Names{n.cluster.Name, n.cluster.Advertise}
}

// whyUndecided returns what may have kept a call from being decided, "" if this node knows of nothing.
func (n *Node) whyUndecided() string { return cmp.Or(n.notReady(), n.unreachedPeer()) }

// whyJoining returns why a node with a cluster has not joined it, or is not ready though it has. It never returns "", so call it
// only while the node is joining.
func (n *Node) whyJoining() string {
	if err := n.cluster.Refusal(); err != nil {
		return "the running nodes in --join reject this node: " + err.Error()
	}
	if apart := n.unreachedPeer(); apart != "" {
		return "partitions are not assigned yet, because " + apart
	}
	if why := n.cluster.Reporter().UnreachedSeeds(); why != "" {
		return "this node has not reached any other node in --join, and will start alone after --bootstrap-after: " + why
	}
	return cmp.Or(n.cluster.Reporter().WhyWaiting(), "partitions are not assigned yet")
}

// unreachedPeer returns a clause that says why this node cannot connect to another member, and how many more it cannot reach. It
// returns "" if it has connections to all members, or no cluster.
func (n *Node) unreachedPeer() string {
	if n.cluster == nil {
		return ""
	}
	unreached := n.cluster.Unreached()
	if len(unreached) == 0 {
		return ""
	}
	if err := n.guards.peer.Invalid(); err != nil {
		return "this node's certificates are invalid: " + err.Error()
	}
	m := unreached[0]
	more := ""
	if n := len(unreached) - 1; n > 0 {
		more = fmt.Sprintf(" (and %d more)", n)
	}
	remedy := ""
	if strings.Contains(m.Reason, "i/o timeout") {
		remedy = ". Gossip does reach that node, so check whether a firewall blocks this port"
	}
	return fmt.Sprintf("there is no connection to %s at %s%s: %s%s", m.Name, m.Addr, more, m.Reason, remedy)
}

// problems returns what is wrong with this node, for operators. Problems of the cluster itself are not included. The result is
// nil if nothing is wrong. The caller needs no lock.
func (n *Node) problems() (all []diagnosis.Message) {
	if n.currentPhase() == joining {
		if why, ok := strings.CutPrefix(n.notReady(), "joining: "); ok { // else its state says enough
			all = append(all, diagnosis.NodeJoining.Message(why))
		}
	} else if apart := n.unreachedPeer(); apart != "" {
		all = append(all, diagnosis.PeerUnreachable.Message(apart))
	}
	policyErr, rulesErr := n.reloader.Problems()
	if policyErr != nil {
		all = append(all, diagnosis.FileRejected.Message(
			"the policy file was rejected, so the previous policy stays in effect. Fix this before you restart the node: "+causes(policyErr)))
	}
	if rulesErr != nil {
		all = append(all, diagnosis.FileRejected.Message("the --envoy-config files were rejected in whole or in part. "+
			"The previous rules stay in effect for the rejected parts. Fix these errors: "+causes(rulesErr)))
	}
	if conflict := n.reloader.Conflict(); conflict != "" {
		all = append(all, diagnosis.PolicyUnsupported.Message(oneLine(conflict)))
	}
	if p := n.currentPolicy(); p.ReliesOnKeptDefault() {
		all = append(all, diagnosis.DefaultTierMissing.Message(fmt.Sprintf("the policy now has several tiers but no default_tier. "+
			"After a restart, requests that name no tier would get 400. Add this line to the policy: default_tier: %s", p.DefaultTier().Name())))
	}
	if n.xds != nil {
		all = append(all, n.xds.problems()...)
	}
	now, _ := n.clock()
	all = append(all, diagnosis.Overloaded.Messages(n.overload.problems(now))...)
	return append(all, lookupProblems(n.lookups.Status(), n.currentPolicy().KeyLookup())...)
}

// notes returns what operators should know although it may be on purpose: callers in plain text, single keys
// with lookup trouble, mistakes of callers and in settings, and a replica that counts alone. The node must have a cluster.
func (n *Node) notes() []diagnosis.Message {
	all := append(diagnosis.PlainText.Messages(n.plainTextNotes()), lookupNotes(n.lookups.Status())...)
	all = slices.Concat(all, n.recent.Notes(), ruleNotes(n.reloader.Current()), acceptNotes(n.guards.all()...))
	if n.programNotes != nil {
		all = append(all, n.programNotes()...)
	}
	if n.unjoined {
		if top, _ := n.cluster.Topology(); len(top.Members) <= 1 { // others may have joined it
			all = append(all, diagnosis.CountsAlone.Message(countsAlone))
		}
	}
	return all
}

// awaitReady blocks until this node knows for each partition which node decides, and then sets its phase from joining to ready.
// It then waits for rules by xDS, if it needs any, and logs "ready". It returns early if ctx ends. If the node waits for others,
// it logs that once. The node must have a cluster.
func (n *Node) awaitReady(ctx context.Context, c *Config) {
	for ctx.Err() == nil && !n.settlesWithin(ctx, time.Second) { // joining a running cluster takes less
		if why := n.cluster.Reporter().WhyWaiting(); why != "" {
			n.log.Info("this node is not making decisions yet", "cause", why)
			break
		}
	}
	if n.cluster.AwaitSettled(ctx) == nil {
		n.phase.CompareAndSwap(joining, ready)
		if n.awaitRules(ctx) {
			n.logReady(c)
		}
	}
}

// settlesWithin waits until every partition has a leader, and reports whether that took less than timeout.
func (n *Node) settlesWithin(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return n.cluster.AwaitSettled(ctx) == nil
}

// logReady logs that the node is ready, and its main settings.
func (n *Node) logReady(c *Config) {
	settings := []any{"grpc", n.Addr(), "http", n.HTTPAddr(), "policy", c.Policy.Fingerprint(), "tiers", len(c.Policy.Tiers()), "known_keys", c.Policy.Keys(), "max_keys", c.MaxKeys}
	if limit := c.leaseMemory(c.Policy); limit > 0 {
		settings = append(settings, "max_lease_mib", limit>>20)
	}
	if c.Policy.KeyLookup() != nil {
		settings = append(settings, "max_cached_keys", c.cacheCapacity())
	}
	n.log.Info("ready", settings...)
}
