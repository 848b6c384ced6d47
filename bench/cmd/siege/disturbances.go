package main

import (
	"context"
	"errors"
	"time"

	"github.com/overten/sluice/bench/internal/disk"
	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/nameserver"
	"github.com/overten/sluice/bench/internal/verdict"
)

// A disturbance is something that happens to a cluster under load, and what must hold then.
type disturbance struct {
	name   string
	play   play
	bounds bounds

	nodes      int // at first; 0: three
	spare      int // further nodes that may join
	minMembers int
	network    networkUse
	dns        nameserver.Trouble // of all nodes at their first start
	kept       bool               // nodes keep their counts on disk
	restored   bool               // all nodes restart before the load, so that their partitions come from disk
	faultyDisk bool               // the first node's disk can hang; it is mounted in the network's namespaces
	packetLoss bool               // the play drops packets
	previous   bool               // nodes begin with the earlier build
	zoned      bool               // nodes are in three zones
	quotas     bool               // the load has customers with quotas too
	reserves   bool               // the load has reservations too

	short bool // it is part of the short form
	long  bool // it goes on for a while by itself, so it is played only once with each window
	once  bool // it takes so long that it is played only with the first window
}

// unavailable returns why d can't be played on this machine, or nil. network may be nil.
func (d disturbance) unavailable(network *fleet.Network) error {
	switch {
	case d.network == needed && network == nil:
		return errors.New("it needs ip from iproute2, and either root or user namespaces")
	case d.packetLoss:
		return fleet.CanLosePackets()
	case d.faultyDisk:
		return disk.Available()
	}
	return nil
}

// A play makes a disturbance happen. Its error counts as a broken bound.
type play func(context.Context, *stage) error

// A networkUse says whether nodes run in a [fleet.Network].
type networkUse int

const (
	loopback networkUse = iota
	wanted              // where there is one
	needed
)

// A set is what one command plays.
type set struct {
	disturbances []disturbance
	windows      []time.Duration // each disturbance is played once with each; the short form has the first
	keys         int             // the short form has a third
	rate         int             // checks a second
	probes       bool            // the time until keys are answered again is measured, which is load too
}

const (
	longWindow  = 10 * time.Minute // longer than any disturbance: what was allowed too much stays to be seen
	shortWindow = 10 * time.Second // hits leave it meanwhile, and the nodes' histories cover it, so that answers must be exact
)

var sets = map[string]set{
	"chaos":    {disturbances: chaos, windows: []time.Duration{longWindow, longWindow, longWindow, shortWindow}, keys: 3000, rate: 1500, probes: true},
	"rehearse": {disturbances: rehearse, windows: []time.Duration{longWindow}, keys: 1500, rate: 500},
}

type bounds = verdict.Bounds

// planned must hold whenever nodes come and go as they should.
var planned = bounds{Failures: verdict.NoneFail, Denials: verdict.DeniedNever}

// A sick node loses no count or lease. If it is silent for so long that the others take over, its
// last counts reach them late.
var (
	slowed          = bounds{Aside: 8 * time.Second}
	stalled         = bounds{Aside: slowed.Aside, Over: verdict.LateAnswers, MayOverload: true}
	frozen          = bounds{Aside: 15 * time.Second, Over: verdict.LateAnswers} // the first freeze doesn't count
	slowedAndKilled = bounds{Aside: slowed.Aside, Over: verdict.LostAnswers}
)

// A zone that is cut off counts every request. With a second fault, one side's requests may be
// forgotten, and with them its leases and releases.
var (
	zoneCut     = bounds{Over: verdict.Twice, Doubles: true, Failures: verdict.AllFail, Agreed: 15 * time.Second}
	secondFault = bounds{Over: verdict.SplitAnswers, Doubles: true, Failures: verdict.AllFail, Leases: verdict.LeasesLost, Agreed: zoneCut.Agreed}
)

// inZones completes a disturbance that cuts a zone off.
func inZones(d disturbance) disturbance {
	d.zoned, d.quotas, d.network, d.once = true, true, needed, true
	return d
}

// chaos shows the bounds of docs/cluster.md.
var chaos = []disturbance{
	{name: "join-1-2", play: scale(2), bounds: planned, nodes: 1, spare: 1},
	{name: "join-2-3", play: scale(3), bounds: planned, nodes: 2, spare: 1, short: true},
	{name: "join-3-4", play: scale(4), bounds: planned, spare: 1},
	{name: "stop", play: stop, bounds: planned, quotas: true, short: true},
	{name: "rolling-restart", play: rollingRestart, bounds: planned, quotas: true},
	{name: "kill", play: kill, bounds: bounds{Over: verdict.LostAnswers, Answered: time.Second}, quotas: true, short: true},
	{name: "kill-quiet", play: killQuiet, bounds: bounds{Answered: time.Second}},
	{name: "kill-restart", play: killRestart, bounds: bounds{Over: verdict.LostAnswers, Answered: 2 * time.Second}, quotas: true},
	{name: "pause", play: pause, bounds: bounds{Over: verdict.LateAnswers, Answered: 1500 * time.Millisecond}, quotas: true, short: true},
	{name: "gone", play: gone, bounds: bounds{Over: verdict.LostAnswers, Answered: 2 * time.Second}, network: needed, quotas: true},
	{
		name: "all", play: killAll, kept: true, short: true, long: true,
		bounds: bounds{Over: verdict.LostAnswers, Denials: verdict.DeniedAnyway, Failures: verdict.AllFail, Leases: verdict.ReleasesForgotten},
	},
	{name: "two-of-five", play: killTwo, bounds: bounds{Over: verdict.Orphans, Denials: verdict.DeniedAnyway}, nodes: 5},
	{
		name: "split", play: split, network: needed, quotas: true,
		bounds: bounds{Over: verdict.Twice, Failures: verdict.AllFail, Agreed: 15 * time.Second},
	},
	{
		name: "split-min-members", play: split, network: needed, minMembers: 2, quotas: true,
		bounds: bounds{Failures: verdict.AllFail, Agreed: 15 * time.Second},
	},
	inZones(disturbance{name: "split-zone", play: splitZone(), bounds: zoneCut, nodes: 6}),
	inZones(disturbance{name: "flap", play: flap, bounds: secondFault}),
	inZones(disturbance{name: "flap-disks", play: flap, bounds: secondFault, kept: true, restored: true}),
	inZones(disturbance{name: "split-restart", play: splitZone(evict), bounds: secondFault, nodes: 6}),
	inZones(disturbance{name: "split-restart-disks", play: splitZone(evict), bounds: secondFault, kept: true, restored: true}),
	inZones(disturbance{name: "split-crash", play: splitZone(killRestart), bounds: secondFault, nodes: 6}),
	inZones(disturbance{name: "split-crash-disks", play: splitZone(killRestart), bounds: secondFault, kept: true, restored: true}),
	inZones(disturbance{name: "split-join", play: splitZone(joinSpares), bounds: secondFault, spare: 2, short: true}),
	inZones(disturbance{name: "split-join-disks", play: splitZone(joinSpares), bounds: secondFault, spare: 2, kept: true}),
	{name: "reservations", play: comeAndGo, bounds: bounds{Over: verdict.LostAnswers}, spare: 1, reserves: true, short: true, long: true},
	{name: "busy", play: busy, spare: 1, long: true},
	{name: "hostile", play: hostile, bounds: bounds{Longest: time.Second}, nodes: 1, long: true},
	{name: "hostile-of-three", play: hostile, bounds: bounds{Longest: time.Second}, once: true},
	{name: "stutter", play: sicken(stutter), bounds: slowed, long: true},
	{name: "stutter-of-five", play: sicken(stutter), bounds: slowed, nodes: 5, once: true},
	{name: "stalls", play: sicken(stalls), bounds: stalled, short: true, long: true},
	{name: "stalls-of-five", play: sicken(stalls), bounds: stalled, nodes: 5, once: true},
	{name: "freezes", play: sicken(freezes), bounds: frozen, long: true},
	{name: "freezes-of-five", play: sicken(freezes), bounds: frozen, nodes: 5, once: true},
	{name: "lossy", play: sicken(lossy), bounds: slowed, network: needed, packetLoss: true, long: true},
	{name: "lossy-of-five", play: sicken(lossy), bounds: slowed, nodes: 5, network: needed, packetLoss: true, once: true},
	{name: "aside-kill", play: sickenAndKill(stutter), bounds: slowedAndKilled, long: true},
	{name: "aside-kill-of-five", play: sickenAndKill(stutter), bounds: slowedAndKilled, nodes: 5, once: true},
	{name: "disk-hangs", play: hangDisk(scale(4, 3)), bounds: planned, spare: 1, network: needed, kept: true, faultyDisk: true, long: true},
	{
		name: "disk-hangs-flood", play: hangDisk(floodDisks), bounds: bounds{Longest: time.Second},
		nodes: 2, network: needed, kept: true, faultyDisk: true, once: true,
	},
}

// How long DNS is wrong: for less time than the nodes' --bootstrap-after, which is 10 s, and for more.
const (
	dnsFault  = 6 * time.Second
	dnsOutage = 16 * time.Second
	rejoin    = 5 * time.Second // within which a node that can find the others is a full member
)

var (
	dnsSlow  = nameserver.Trouble{Delay: 3 * time.Second}
	dnsFails = nameserver.Trouble{Fail: true}
)

// rehearse is the life of a cluster whose nodes find each other by DNS, and come back with other addresses.
var rehearse = []disturbance{
	{name: "first-start-slow", play: scale(), network: needed, dns: dnsSlow},
	{name: "upgrade", play: upgrade(oneByOne), network: wanted, previous: true, reserves: true, short: true},
	{name: "upgrade-stopped", play: upgrade(allAtOnce), bounds: bounds{Failures: verdict.AllFail}, previous: true, kept: true, short: true},
	{name: "policy-while-upgrading", play: deployWhileUpgrading, previous: true, short: true},
	{name: "scale-up-stepwise", play: scale(4, 5, 6, 7), network: wanted, spare: 4},
	{name: "scale-down-stepwise", play: scale(6, 5, 4, 3), network: wanted, nodes: 7},
	{name: "scale-up-at-once", play: scale(7), network: wanted, spare: 4},
	{name: "scale-down-at-once", play: scale(3), network: wanted, nodes: 7},
	{name: "eviction", play: evict, bounds: bounds{Agreed: rejoin}, network: wanted, short: true},
	{name: "node-lost", play: kill, bounds: bounds{Over: verdict.LostAnswers}, network: wanted},
	{name: "dns-slow", play: mislead(dnsSlow, dnsOutage), bounds: bounds{Agreed: dnsSlow.Delay + rejoin}, network: needed},
	{name: "dns-stale", play: staleNames, bounds: bounds{Agreed: dnsFault + rejoin}, network: needed},
	{name: "dns-fails", play: mislead(dnsFails, dnsFault), bounds: bounds{Agreed: dnsFault + rejoin}, network: needed},
	{name: "dns-empty", play: mislead(nameserver.Trouble{Empty: true}, dnsFault), bounds: bounds{Agreed: dnsFault + rejoin}, network: needed},
	{name: "dns-gone", play: noNames, bounds: bounds{Over: verdict.Twice, Leases: verdict.LeasesLost, Agreed: dnsOutage + rejoin}, network: needed},
	{name: "dns-gone-2", play: noNames, bounds: bounds{Agreed: dnsOutage + rejoin}, network: needed, minMembers: 2},
	{name: "cut-off", play: cutOff, bounds: bounds{Over: verdict.Twice}, network: needed},
	{name: "cut-off-2", play: cutOff, network: needed, minMembers: 2},
}
