package cluster

import (
	"fmt"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// zoneNotes returns what only this node knows about the effect of a zone's outage. Package health
// judges the members' zones themselves.
func (r *Reporter) zoneNotes() (all []diagnosis.Message) {
	var inOneZone int
	r.do(func(m *ownership.Machine, _ limiter.Instant) { inOneZone = m.Status().InOneZone })
	if inOneZone > 0 {
		all = append(all, diagnosis.ReplicasInOneZone.Message(fmt.Sprintf(
			"%d partitions have their leader and their replica in zone %s, so an outage of that zone would lose their counts. "+
				"If this lasts, check the network between the zones", inOneZone, r.config.Zone)))
	}
	members := r.roster.topology.currentView().Members()
	if zone, size := largestZone(members); zone != "" && len(members)-size < r.config.MinMembers {
		all = append(all, diagnosis.ZoneHasQuorum.Message(fmt.Sprintf(
			"an outage of zone %s would stop the cluster, because the other zones have only %d of the %d nodes that --min-members requires. "+
				"Spread the nodes evenly over three zones", zone, len(members)-size, r.config.MinMembers)))
	}
	return all
}

// MembersWithoutZone returns how many members keep zones from taking effect. It is 0 if no member has a zone.
func (r *Reporter) MembersWithoutZone() (without int) {
	members := r.roster.InView()
	for _, m := range members {
		if m.Zone == "" {
			without++
		}
	}
	if without == len(members) {
		return 0
	}
	return without
}

// largestZone returns the zone with the most members. It is "" if zones aren't in effect.
func largestZone(members []ring.Member) (zone string, size int) {
	sizes := make(map[string]int)
	for _, m := range members {
		if sizes[m.Zone]++; sizes[m.Zone] > size {
			zone, size = m.Zone, sizes[m.Zone]
		}
	}
	return zone, size
}
