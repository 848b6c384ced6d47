package server

import (
	"context"
	"net"
	"net/url"
	"time"

	"github.com/overten/sluice/server/internal/statusz"
)

// page returns the data of this node for the status page. It starts a goroutine that samples the node's counters until ctx ends,
// from which the page computes rates. maxKeys is the capacity of the table, which the page only shows. The node must have a
// cluster.
func (n *Node) page(ctx context.Context, maxKeys int) statusz.Node {
	rates := new(statusz.Rates)
	n.workers.Go(func() { n.sample(ctx, rates) })
	return statusz.Node{
		Self: func() statusz.Self {
			taken, used := n.table.Memory()
			return statusz.Self{
				NodeStatus: n.cluster.Reporter().Status(), NotReady: n.notReady(), MaxKeys: maxKeys, Leases: n.cluster.Reporter().LeasesInUse(),
				TableTaken: taken, TableUsed: used,
			}
		},
		Placement: n.cluster.Reporter().Placement, Rates: rates, Clock: n.clock,
	}
}

// sample adds the node's counts of decisions to rates at once, and then at each SampleInterval. It blocks until ctx ends.
func (n *Node) sample(ctx context.Context, rates *statusz.Rates) {
	ticker := time.NewTicker(statusz.SampleInterval)
	defer ticker.Stop()
	for {
		now, _ := n.clock()
		rates.Sample(now, n.metrics.Decisions())
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// statusURL returns the URL of the status page of the port that listens at the address at. If at stands for all interfaces, the
// URL has its port with the host of public, a host:port at which others reach this node. encrypted says that the port speaks TLS.
func statusURL(at net.Addr, public string, encrypted bool) string {
	page := url.URL{Scheme: "http", Host: at.String(), Path: statusz.Path}
	if encrypted {
		page.Scheme = "https"
	}
	if tcp, ok := at.(*net.TCPAddr); ok && tcp.IP.IsUnspecified() {
		host, _, _ := net.SplitHostPort(public)
		page.Host = advertised(at, host)
	}
	return page.String()
}
