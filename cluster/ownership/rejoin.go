package ownership

import "time"

// When a split ends, nodes hear each other seconds before gossip tells all of them. One holder yields at once, but the other
// one chooses its copy by its old view: on its own side, or nowhere. If the link failed again now, the side that has yielded
// would begin with nothing. So that side keeps its copies until the holder's view has caught up.
//
// Gossip may also stay cut while the nodes hear each other. The wait has a limit for that reason: a copy that gets no changes
// must not take over much later.

// rejoinTime is how long the sides of a split may take to hear all nodes and agree on a view, after their first contact.
const rejoinTime = 15 * time.Second

// awaitsCommonView reports whether this node should keep its outdated copy of pt, because the holder has another view.
func (m *Machine) awaitsCommonView(pt *partition) bool {
	p := m.peers[pt.holder.name]
	return p != nil && p.otherViewSince > 0 && pt.holder.gen.After(pt.position.Gen) && !m.sheds(m.Name) &&
		m.now.Sub(pt.lastAsked) < rejoinTime
}

// isRejoining reports whether the holder should keep c, although its view doesn't have that node. A node whose view is ahead
// hands partitions over, and its copy is then the only one on its side. c must not be lost.
func (m *Machine) isRejoining(pt *partition, c *copyProgress) bool {
	p := m.peers[c.name]
	return c.registered && !p.inView && !p.heartbeat.Draining && m.now.Sub(pt.holdingBegan) < rejoinTime
}
