package cluster

import (
	"time"

	"github.com/overten/sluice/cluster/operator"
)

// This file connects a Node to the parts that serve operators. Each gets only what it needs of the node.

// Operator returns what runs an operator's queries and commands across the cluster.
func (n *Node) Operator() *operator.Operator { return n.operator }

// Reporter returns what describes this node for operators.
func (n *Node) Reporter() *Reporter { return n.reporter }

// newReporter needs the node's table, files and prober. The caller sets the roster's transport.
func newReporter(n *Node) *Reporter {
	return &Reporter{
		config: &n.Config, started: n.started, table: n.table, rules: &n.rules, do: n.do, route: n.route, prober: n.prober,
		roster: &roster{topology: &n.topology, ended: &n.ended, absences: &n.absences, gossip: n.startedGossip, do: n.do, log: n.Log},
		disk:   &diskReport{config: &n.Config, files: n.files, rules: &n.rules, started: n.started},
		boot:   &n.boot, draining: &n.draining, refusing: &n.refusing, counts: &n.counts, losses: &n.losses, recent: &n.recent,
	}
}

func newResponder(n *Node) *responder {
	return &responder{
		config: &n.Config, table: n.table, rules: &n.rules, reporter: n.reporter,
		do: n.do, route: n.route, mayServe: n.mayServe, awaitCopies: n.awaitCopies,
	}
}

func newOperator(n *Node) *operator.Operator {
	return &operator.Operator{
		Name: n.Name, Partitions: n.Partitions, Transport: n.transport, Clock: n.Clock, Wall: n.Wall,
		Membership: n.reporter.roster, Holder: n.holderName, Ask: n.Ask, Slowness: n.reporter.peerSlowness,
		ForgetDenials: func() { n.denials.forgetAll(n.Clock()) },
		Horizon:       func() time.Duration { return n.rules.Load().Horizon },
	}
}
