package main

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/stack"
	"github.com/overten/sluice/bench/internal/traffic"
)

// A subject is a target with what it promises in a flood.
type subject struct {
	stack.Target
	outage outageRule
	// It is built on a client of Sluice, which does not mistake its own delays for an outage. So
	// while nodes run, next to nothing passes undecided, however long the flood is.
	ownClient bool
	// It runs on one thread, and a third of the connections already keep it busy for a second.
	oneThread bool
	// It differs from another subject only in an outage, so it is flooded only then.
	outageOnly bool
}

// An outageRule says which requests pass when all nodes are down.
type outageRule int

const (
	passAllowance outageRule = iota
	passAll
	passNone
)

func hasAllowance(s subject) bool   { return s.outage == passAllowance }
func lacksAllowance(s subject) bool { return !hasAllowance(s) }

var subjects = []subject{
	{Target: stack.Nginx},
	{Target: stack.Envoy},
	{Target: stack.Sluice, outage: passAll, ownClient: true},
	{Target: stack.SluiceClosed, outage: passNone, ownClient: true},
	{Target: stack.SluiceAllowance, ownClient: true, outageOnly: true},
	{Target: stack.HTTPLimit, outage: passAll, ownClient: true},
	{Target: stack.HTTPLimitAllowance, ownClient: true, outageOnly: true},
	{Target: stack.Express, outage: passAll, ownClient: true, oneThread: true},
	{Target: stack.FastAPI, outage: passAll, ownClient: true, oneThread: true},
}

// A variant is a kind of flood.
type variant struct {
	name        string
	busyKeys    int  // customers who share the connections that do not send random keys
	spellings   bool // connections differ in how they send the key
	randomEvery int  // every so-manyth connection sends a new unknown key with each request; 0: none does
	nodes       nodeState
	period      time.Duration
	only        func(subject) bool // the subjects that it is for; nil: all
}

type nodeState int

const (
	healthy    nodeState = iota
	oneFrozen            // from the middle of the flood
	allStopped           // from before the flood
)

var fullVariants = []variant{
	{name: "busy", busyKeys: 1, period: 8 * time.Second},
	{name: "spellings", busyKeys: 1, spellings: true, period: 8 * time.Second},
	{name: "several", busyKeys: 12, period: 8 * time.Second},
	{name: "random", randomEvery: 1, period: 8 * time.Second},
	{name: "frozen", busyKeys: 12, nodes: oneFrozen, period: 8 * time.Second}, // so many that the node holds some
	{name: "stopped", busyKeys: 1, spellings: true, nodes: allStopped, period: 3 * time.Second},
	{name: "stopped-random", randomEvery: 1, nodes: allStopped, period: 3 * time.Second},
}

// shortVariants share one cluster, and do not wait for it to recover, so their order matters. They
// freeze a node only in front of subjects whose bound holds whatever state the nodes are in.
var shortVariants = []variant{
	{name: "mixed", busyKeys: 3, spellings: true, randomEvery: 50, period: 1500 * time.Millisecond, only: lacksAllowance},
	{name: "mixed-frozen", busyKeys: 3, spellings: true, randomEvery: 50, nodes: oneFrozen, period: 1500 * time.Millisecond, only: hasAllowance},
	{name: "stopped", busyKeys: 1, spellings: true, nodes: allStopped, period: 400 * time.Millisecond},
}

func (v variant) isFor(s subject) bool {
	return (v.only == nil || v.only(s)) && (!s.outageOnly || v.nodes == allStopped)
}

// A trial is one flood of one subject. It has keys of its own, so trials can share a cluster, and
// each of its customers has a path of its own, by which the API counts.
type trial struct {
	subject subject
	variant variant
}

func (t trial) String() string { return t.subject.Name + " " + t.variant.name }

func (t trial) id(customer string) string {
	return t.subject.Name + "_" + t.variant.name + "_" + customer
}

func (t trial) key(customer string) string  { return keyPrefix + t.id(customer) }
func (t trial) path(customer string) string { return "/api/" + t.id(customer) }

// The customers of a trial.
const (
	quiet   = "quiet"
	unknown = "unknown" // all random keys
)

func busy(nth int) string { return fmt.Sprint("busy", nth) }

// floodPolicy lists the keys of all trials. Nodes deny any other key, so a request with a random
// key can reach the API only by failing open.
func floodPolicy(trials []trial) string {
	var policy strings.Builder
	fmt.Fprintf(&policy, `require_known_keys: true
tiers:
  free: {windows: [{limit: %d, per: 1m}]}
  pro: {windows: [{limit: 60000, per: 1m}]}
keys:
`, busyLimit)
	policy.WriteString(listed(probeKey, "pro"))
	for _, t := range trials {
		policy.WriteString(listed(t.key(quiet), "pro"))
		for i := range t.variant.busyKeys {
			policy.WriteString(listed(t.key(busy(i)), "free"))
		}
	}
	return policy.String()
}

// sources returns what each connection of the flood sends.
func (t trial) sources(connections int) []traffic.Source {
	v := t.variant
	sources := make([]traffic.Source, connections)
	for i := range sources {
		if v.randomEvery > 0 && (i+1)%v.randomEvery == 0 {
			sources[i] = randomKeys(t.path(unknown), math.MaxUint64, uint64(i))
			continue
		}
		customer, form := busy(i%v.busyKeys), 0
		if v.spellings {
			form = i / v.busyKeys
		}
		sources[i] = traffic.Repeat(traffic.Get(stack.Address, t.path(customer), spelling(t.key(customer), form)...))
	}
	return sources
}
