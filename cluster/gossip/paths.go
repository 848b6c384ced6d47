package gossip

import (
	"fmt"
	"net/netip"
	"sync"

	"github.com/overten/sluice/cluster/diagnosis"
)

// paths knows whether gossip gets through to each living member: by UDP, which carries pings and news, and by TCP, which carries all
// that a member knows. Memberlist makes up for the loss of either, so without this nobody would notice it before a node restarts. It is
// safe for concurrent use.
type paths struct {
	mu            sync.Mutex // guards what follows
	to            map[netip.AddrPort]path
	maxUnanswered int
}

// A path counts reviews, and not time, as this process may have been paused.
type path struct {
	member     string
	unanswered int   // reviews since a ping was answered by UDP
	undialled  int   // reviews since err is set
	err        error // of the last connection; nil: it was made
}

// maxUndialled is for how many reviews in a row no connection may be made.
const maxUndialled = 2

// answered records that a member has answered a ping by UDP.
func (p *paths) answered(addr netip.AddrPort) {
	p.mu.Lock()
	defer p.mu.Unlock()
	to := p.to[addr]
	to.unanswered = 0
	p.to[addr] = to
}

// dialled records the result of an attempt to connect to an IP:port by TCP. err is nil if it succeeded. It locks p.mu.
func (p *paths) dialled(address string, err error) {
	addr, _ := netip.ParseAddrPort(address) // review drops an invalid one
	p.mu.Lock()
	defer p.mu.Unlock()
	to := p.to[addr]
	if to.err = err; err == nil {
		to.undialled = 0
	}
	p.to[addr] = to
}

// undialled returns those addresses of living members to which the last connection failed. It locks p.mu.
func (p *paths) undialled(living map[netip.AddrPort]bool) (all []netip.AddrPort) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for addr := range living {
		if p.to[addr].err != nil {
			all = append(all, addr)
		}
	}
	return all
}

// review begins the next interval of observation: it adds one to each member's count of reviews without an answered ping, and to
// that of reviews without a connection if the last one failed. others is the result of roster.others; paths to all other
// addresses are forgotten. closed reports UDP as closed after more than maxUnanswered reviews without an answer. It locks p.mu.
func (p *paths) review(others map[string]life, maxUnanswered int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	living := make(map[netip.AddrPort]path)
	for _, l := range others {
		to := p.to[l.addr]
		to.member, to.unanswered = l.meta.Name, to.unanswered+1
		if to.err != nil {
			to.undialled++
		}
		living[l.addr] = to
	}
	p.to, p.maxUnanswered = living, maxUnanswered
}

// closed returns a sentence for each of TCP and UDP by which some members have not been reached for more than maxUndialled (TCP)
// or p.maxUnanswered (UDP) reviews; nil if there are none. It locks p.mu, and meanwhile reports each such member to log.
func (p *paths) closed(log *diagnosis.Log) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var tcp, udp []string
	for addr, to := range p.to {
		member := fmt.Sprintf("%s (%s)", to.member, addr)
		if to.undialled > maxUndialled {
			tcp = append(tcp, member)
			log.Report(diagnosis.TCPClosed, member, "member", to.member, "addr", addr.String(), "error", to.err.Error())
		}
		if to.unanswered > p.maxUnanswered {
			udp = append(udp, member)
			log.Report(diagnosis.UDPClosed, member, "member", to.member, "addr", addr.String())
		}
	}
	return append(diagnosis.TCPClosed.Status(tcp), diagnosis.UDPClosed.Status(udp)...)
}
