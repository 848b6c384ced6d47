package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/overten/sluice/bench/internal/nameserver"
	"github.com/overten/sluice/bench/internal/process"
)

// A Network gives each node a namespace with two cables, so that nodes can lose each other while gateways reach them all:
//
//	this program ── bridge gateways ══ the nodes' namespaces ══ bridge peers
//
// The nodes of a zone that is cut off are on the bridge far instead of peers. Only one zone can be cut off at a time.
//
// Nodes find each other as pods do: by a name in DNS, which learns of a change late, and at a new address after each start.
// All of it is inside the namespaces of [Isolated], so it changes nothing of the machine, and ends with the program.
type Network struct {
	dns    *nameserver.Server
	listed sync.Map      // of netip.Addr: the addresses that DNS has for the nodes' name
	hosts  atomic.Uint32 // how many numbers for addresses were given out: none is given twice
}

// The addresses are of the block that is reserved for benchmarks, 198.18.0.0/15.
const (
	gatewayNet = 18
	peerNet    = 19
	ownAddress = "198.18.255.254" // of this program, and of its DNS server

	nodesName = "sluice-gossip"
	domain    = "siege.svc.cluster.local"
	dnsLag    = 500 * time.Millisecond
)

// Isolated returns a command that runs this program again with args, in namespaces in which it can call [NewNetwork]. When ctx
// ends the program gets SIGTERM, and SIGKILL 20 s later.
func Isolated(ctx context.Context, args ...string) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self, args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 20 * time.Second
	cmd.SysProcAttr, err = isolated()
	return cmd, err
}

// NewNetwork makes the network, and starts its DNS server. Call it once, in a program that [Isolated] has started. It needs the
// program ip, of iproute2.
func NewNetwork() (*Network, error) {
	// As the kubelet writes it for a pod.
	err := mountOwnFiles("nameserver " + ownAddress + "\nsearch " + domain + " svc.cluster.local cluster.local\noptions ndots:5\n")
	if err != nil {
		return nil, err
	}
	err = ip("link set lo up", "link add gateways up type bridge", "link add peers up type bridge", "link add far up type bridge",
		"addr add "+ownAddress+"/16 dev gateways")
	if err != nil {
		return nil, err
	}
	w := new(Network)
	trial, err := w.attach() // a kernel may lack what that takes
	if err = errors.Join(err, trial.detach()); err != nil {
		return nil, err
	}
	w.dns, err = nameserver.Listen(ownAddress+":53", w.resolve)
	return w, err
}

// resolve is the zone of the DNS server.
func (w *Network) resolve(name string) (addresses []netip.Addr, exists bool) {
	for address := range w.listed.Range {
		addresses = append(addresses, address.(netip.Addr))
	}
	return addresses, name == nodesName+"."+domain+"."
}

// list keeps address in DNS until done is closed, and blocks meanwhile. Both changes take effect after dnsLag.
func (w *Network) list(address netip.Addr, done <-chan struct{}) {
	time.Sleep(dnsLag)
	w.listed.Store(address, nil)
	<-done
	time.Sleep(dnsLag)
	w.listed.Delete(address)
}

// newAddress returns an address that nobody has had, in gatewayNet or peerNet.
func (w *Network) newAddress(net byte) netip.Addr {
	n := w.hosts.Add(1)
	return netip.AddrFrom4([4]byte{198, net, byte(n / 250), byte(n%250 + 1)})
}

// UnusedAddress returns an address among the nodes at which nobody ever answers.
func (w *Network) UnusedAddress() netip.Addr { return w.newAddress(peerNet) }

// attach makes a namespace with its cables. The place has no address among the peers yet: see move.
func (w *Network) attach() (place, error) {
	host := w.newAddress(gatewayNet).String()
	p := place{grpc: host + ":7070", admin: host + ":7090", namespace: strings.TrimPrefix(host, "198.")}
	commands := []string{"netns add " + p.namespace, "-n " + p.namespace + " link set lo up"}
	for _, bridge := range []string{"gateways", "peers"} {
		commands = append(commands,
			fmt.Sprintf("link add %s master %s up type veth peer name %[2]s netns %s", p.cable(bridge), bridge, p.namespace),
			fmt.Sprintf("-n %s link set %s up", p.namespace, bridge))
	}
	return p, ip(append(commands, fmt.Sprintf("-n %s addr add %s/16 dev gateways", p.namespace, host))...)
}

// move gives p a new address among the peers, in place of the one that it has. No process may run in p.
func (w *Network) move(p *place) error {
	host := w.newAddress(peerNet).String()
	p.peer, p.gossip = host+":7071", host+":7946"
	return ip("-n "+p.namespace+" -4 addr flush dev peers", "-n "+p.namespace+" addr add "+host+"/16 dev peers")
}

// cable returns the name of the cable from p to a bridge.
func (p place) cable(bridge string) string { return bridge[:1] + p.namespace }

// detach removes the namespace of p, and with it the cables. It does nothing for a place on loopback.
func (p place) detach() error {
	if p.namespace == "" {
		return nil
	}
	return ip("netns del " + p.namespace)
}

// The methods below need a fleet with a Network.

// PeerAddress returns the address at which other nodes reach the node, or reached it last.
func (n *Node) PeerAddress() netip.Addr { return netip.MustParseAddrPort(n.place.peer).Addr() }

// Mislead lets DNS answer the node with the fault t, from now on and for the time lasts.
func (n *Node) Mislead(t nameserver.Trouble, lasts time.Duration) {
	t.Until = time.Now().Add(lasts)
	n.fleet.config.Network.dns.Trouble(netip.MustParseAddrPort(n.place.grpc).Addr(), t)
}

// CutPeers drops all packets between the node and the others, without an error for either side. Gateways still reach it, and so
// do the other nodes of its zone that are cut off.
func (n *Node) CutPeers() error {
	n.cutOff.Store(true)
	n.answers.Store(false)
	if n.Zone != "" {
		return ip("link set " + n.place.cable("peers") + " master far")
	}
	return ip("link set " + n.place.cable("peers") + " down")
}

// Cut drops all packets of the node.
func (n *Node) Cut() error {
	return errors.Join(n.CutPeers(), ip("link set "+n.place.cable("gateways")+" down"))
}

// Mend ends CutPeers and Cut.
func (n *Node) Mend() error {
	err := ip("link set "+n.place.cable("peers")+" master peers up", "link set "+n.place.cable("gateways")+" up")
	n.cutOff.Store(false)
	n.answers.Store(err == nil && n.Runs())
	return err
}

// ip runs the program of that name once for each of commands, which are its arguments, until one fails.
func ip(commands ...string) error {
	for _, args := range commands {
		if _, err := process.Output(exec.Command("ip", strings.Fields(args)...)); err != nil {
			return err
		}
	}
	return nil
}
