package gossip

import (
	"bytes"
	"crypto/hmac"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/overten/sluice/cluster/internal/proof"
)

// A signed packet is signedPrefix, a MAC, and memberlist's own packet. The MAC also covers the process
// that the packet is for, so a machine that takes over a dead member's address can't pass that
// member's packets on to the others.

// signedPrefix is an invalid label to memberlist, so nodes of 0.6.0 drop the packet without a warning.
const signedPrefix = "\xf4\x00"

// signedOverhead is how many bytes the signature adds to a packet.
const signedOverhead = len(signedPrefix) + proof.MACSize

func (t *transport) packetMAC(to string, packet []byte) []byte {
	return t.config.Key.MAC("gossip packet", []byte(to), packet)
}

// WriteToAddress sends a packet. It is signed unless the receiver may be a node of the old release.
func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if !t.config.Gate.IsOpen() || t.gossip.roster.canProve(a.Name) {
		b = slices.Concat([]byte(signedPrefix), t.packetMAC(a.Name, b), b)
	}
	return t.NodeAwareTransport.WriteToAddress(b, a)
}

// PacketCh returns the channel from which memberlist takes the packets that verify has accepted.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// forwardPackets passes packets on to memberlist until Shutdown has closed the sockets. It drops the
// others silently, because a node that is rejected also connects, and is reported then.
func (t *transport) forwardPackets() {
	for {
		select {
		case p := <-t.NodeAwareTransport.PacketCh():
			if !t.verify(p) {
				continue
			}
			select {
			case t.packets <- p:
			case <-t.down.Done():
			}
		case <-t.down.Done():
			return
		}
	}
}

// verify reports whether memberlist may read a packet, and removes its signature.
func (t *transport) verify(p *memberlist.Packet) bool {
	if !bytes.HasPrefix(p.Buf, []byte(signedPrefix)) {
		return t.config.Gate.IsOpen()
	}
	if len(p.Buf) < signedOverhead {
		return false
	}
	mac := p.Buf[len(signedPrefix):signedOverhead]
	p.Buf = p.Buf[signedOverhead:]
	return hmac.Equal(mac, t.packetMAC(t.id, p.Buf))
}
