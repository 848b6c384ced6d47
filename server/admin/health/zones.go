package health

import (
	"slices"

	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// zoneNotes returns a note if some members have a zone, but the zones don't protect the counts. It is
// no problem, because a rolling restart that adds zones has to pass through this state.
func zoneNotes(members []*adminv1.Member) (notes messages) {
	var without []string
	for _, m := range members {
		if m.GetZone() == "" {
			without = append(without, m.GetName())
		}
	}
	switch zones := servingZones(members); {
	case len(without) == len(members) || len(members) == 1:
	case without != nil:
		notes.add(diagnosis.ZoneMissing, "zones don't protect the counts until every node has one. Set --zone on %s", joinNames(without))
	case len(zones) == 1:
		notes.add(diagnosis.OneZone, "all serving nodes are in zone %s, so an outage of that zone would lose every count that isn't in a --data-dir. "+
			"Start nodes in another zone", zones[0])
	}
	return notes
}

// servingZones returns the different zones of the members that can have partitions.
func servingZones(members []*adminv1.Member) (zones []string) {
	for _, m := range members {
		if m.GetState() != adminv1.NodeState_NODE_STATE_DRAINING && !isSetAside(m) && !slices.Contains(zones, m.GetZone()) {
			zones = append(zones, m.GetZone())
		}
	}
	return zones
}

// downInOneZone reports whether the nodes that are down shared a zone, and the members had their replicas elsewhere.
func downInOneZone(down []*adminv1.FormerMember, members []*adminv1.Member) bool {
	zones := servingZones(members)
	for _, f := range down {
		if f.GetZone() == "" || f.GetZone() != down[0].GetZone() {
			return false
		}
	}
	return !slices.Contains(zones, "") && slices.ContainsFunc(zones, func(zone string) bool { return zone != down[0].GetZone() })
}
