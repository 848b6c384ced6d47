package gossip

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/overten/sluice/cluster/diagnosis"
)

// A delegate receives memberlist's callbacks. Memberlist mostly holds its lock while it calls them, so they must not wait
// for other nodes or call memberlist.
type delegate struct{ g *Gossip }

var (
	_ memberlist.Delegate      = (*delegate)(nil)
	_ memberlist.EventDelegate = (*delegate)(nil)
	_ memberlist.AliveDelegate = (*delegate)(nil)
	_ memberlist.MergeDelegate = (*delegate)(nil)
	_ memberlist.PingDelegate  = (*delegate)(nil)
)

// accept returns a node's decoded metadata. If that cannot be decoded, or differs in what members must agree on, it logs and
// counts a refusal and returns an error. It does not add the node to the roster. It locks d.g.mu.
func (d *delegate) accept(n *memberlist.Node) (Meta, error) {
	d.g.mu.Lock()
	ours := d.g.meta
	d.g.mu.Unlock()
	m, err := decodeMeta(n.Meta)
	name := m.Name
	if err == nil {
		err = incompatible(ours, m)
	} else {
		name = n.Name
	}
	if err != nil {
		d.g.incidents.Refuse(diagnosis.RefusedMember, "incompatible", n.Name, "member", name, "addr", n.Address(), "reason", err.Error())
	}
	return m, err
}

// NotifyAlive returns an error for a node that cannot be a member, whoever reported the node. Memberlist then ignores it. Of any
// other node it records the process and its boot number in the roster, not yet as a member.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	m, err := d.accept(n)
	if err != nil {
		return err
	}
	d.g.roster.heard(n.Name, m, addrOf(n))
	return nil
}

// mergeRefused marks errors of NotifyMerge: memberlist passes on only their text.
const mergeRefused = "is refused"

// NotifyMerge returns an error if a node that offers its list of members has one that cannot be a member here.
// Memberlist then breaks off the exchange. Only nodes that are alive or suspect are checked. Of the others it records the boot
// numbers, unless it returns an error.
func (d *delegate) NotifyMerge(nodes []*memberlist.Node) error {
	boots := make(map[string]uint64)
	for _, n := range nodes {
		if n.State != memberlist.StateAlive && n.State != memberlist.StateSuspect {
			if m, err := decodeMeta(n.Meta); err == nil {
				boots[m.Name] = max(boots[m.Name], m.Boot)
			}
			continue
		}
		if _, err := d.accept(n); err != nil {
			return fmt.Errorf("%s %s: %w", n.Address(), mergeRefused, err)
		}
	}
	for name, boot := range boots {
		d.g.roster.boot(name, boot)
	}
	return nil
}

func (d *delegate) NotifyJoin(n *memberlist.Node) {
	if m, err := decodeMeta(n.Meta); err == nil && m.oldRelease {
		d.g.gate.OldNodeJoined() // first, so that the peer port admits the node once it is a member
	}
	d.present(n)
}

func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.present(n) }

func (d *delegate) NotifyLeave(n *memberlist.Node) { d.g.roster.gone(n.Name, time.Now()) }

func (d *delegate) present(n *memberlist.Node) {
	// NotifyAlive has accepted it.
	if m, err := decodeMeta(n.Meta); err == nil {
		d.g.roster.present(n.Name, m, addrOf(n))
	}
}

// NodeMeta returns this node's encoded metadata. Start and Update have checked its size.
func (d *delegate) NodeMeta(int) []byte {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	return d.g.encoded
}

// NotifyMsg does nothing: nodes send no messages of their own through gossip.
func (d *delegate) NotifyMsg([]byte) {}

// GetBroadcasts returns nothing, as NotifyMsg says.
func (d *delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState returns the boot numbers that this node knows, for a full exchange with another member.
func (d *delegate) LocalState(bool) []byte { return d.g.roster.encodeBoots() }

// MergeRemoteState adds the other member's boot numbers. Memberlist calls it last in an exchange.
func (d *delegate) MergeRemoteState(b []byte, _ bool) {
	if err := d.g.roster.mergeBoots(b); err != nil {
		d.g.config.Log.Debug("gossip: ignoring invalid boot numbers from a node", "error", err.Error())
	}
	d.g.roster.synced(false)
}

// AckPayload returns nothing: an answer to a ping says enough.
func (d *delegate) AckPayload() []byte { return nil }

// NotifyPingComplete records an answer that came by UDP, and not through another member or by TCP.
func (d *delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, _ []byte) {
	d.g.paths.answered(addrOf(n))
}

func addrOf(n *memberlist.Node) netip.AddrPort {
	ip, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(plain(ip), n.Port)
}
