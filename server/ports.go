package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/secure/securerpc"
	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/internal/socket/rawconn"
	"github.com/overten/sluice/internal/socket/retransmit"
	"github.com/overten/sluice/proto/autherror"
	"github.com/overten/sluice/server/internal/admission/triage"
)

// Ports says how a node's ports are encrypted and whom they accept. With the zero value,
// the gRPC and HTTP ports accept everyone in plain text, and the admin port serves this machine.
type Ports struct {
	GRPC, HTTP, Peer, Admin secure.Port // Start sets their Name
	MaxConnections          int         // open connections of each port; 0: DefaultMaxConnections
	// MaxConnectionAge is how long a connection to the gRPC port is used, give or take a tenth, before the
	// node asks its client to reconnect. No call or stream is interrupted. 0: the node never asks.
	MaxConnectionAge time.Duration
}

// DefaultMaxConnections is how many connections a port has at the same time, unless Ports.MaxConnections is set.
const DefaultMaxConnections = 16384

// guards authenticate the clients of each port.
type guards struct {
	grpc, http, peer, admin *secure.Guard
	tokens                  *secure.Guard // has the tokens of the HTTP port; nil: there are none
	maxConnections          int           // of each port
}

// openGuards reads the ports' certificates, keys and tokens. It also sets the fields of c.Ports that depend on the port. c.Log
// must be set. It opens no socket and starts nothing, so nothing is to be closed; watchCredentials follows the files later. After
// an error g must not be used.
func openGuards(c *Config) (g guards, err error) {
	if g.maxConnections = c.Ports.MaxConnections; g.maxConnections < 0 {
		return g, fmt.Errorf("max connections must not be negative, got %d", g.maxConnections)
	} else if g.maxConnections == 0 {
		g.maxConnections = DefaultMaxConnections
	}
	if c.Ports.MaxConnectionAge < 0 {
		return g, fmt.Errorf("max connection age must not be negative, got %v", c.Ports.MaxConnectionAge)
	}
	if p := &c.Ports.Peer; p.Encrypted() && p.CA == "" {
		return g, errors.New("peer: the CA file is missing: nodes need it to verify each other's certificates")
	}
	if c.Ports.Admin.Mode != "" {
		return g, errors.New("admin: a TLS mode can be set only for the gRPC, HTTP and peer ports")
	}
	c.Ports.shareAllowList()
	c.Ports.Admin.Hosts = c.adminHosts()
	for _, of := range []struct {
		guard     **secure.Guard
		port      *secure.Port
		name      string
		protocols []string
	}{
		{&g.grpc, &c.Ports.GRPC, "grpc", []string{"h2"}},
		{&g.http, &c.Ports.HTTP, "http", []string{"h2", "http/1.1"}},
		{&g.peer, &c.Ports.Peer, "peer", []string{"h2"}},
		{&g.admin, &c.Ports.Admin, "admin", []string{"h2", "http/1.1"}},
	} {
		of.port.Name, of.port.Probed = of.name, of.name == "admin" || of.name == "http"
		of.port.Nodes = of.name == "peer"
		if *of.guard, err = secure.Open(*of.port, c.Log, of.protocols...); err != nil {
			return g, err
		}
	}
	if c.HTTPTokenFile != "" {
		if g.tokens, err = secure.Open(secure.Port{Name: "http-token-file", TokenFile: c.HTTPTokenFile}, c.Log); err != nil {
			return g, err
		}
	}
	g.admin.Exclude(g.grpc, g.http)
	return g, secure.KeepApart([]*secure.Guard{g.peer, g.admin}, []*secure.Guard{g.grpc, g.http})
}

// shareAllowList gives the gRPC or HTTP port the other's list of names if it has the same CA and no
// list. Otherwise a certificate that one port rejects could make the same calls on the other.
func (p *Ports) shareAllowList() {
	switch {
	case p.GRPC.CA != p.HTTP.CA:
	case len(p.HTTP.Allow) == 0:
		p.HTTP.Allow = p.GRPC.Allow
	case len(p.GRPC.Allow) == 0:
		p.GRPC.Allow = p.HTTP.Allow
	}
}

// adminHosts returns the names that c gives to this machine.
func (c *Config) adminHosts() []string {
	if c.Cluster == nil {
		return nil
	}
	host, _, _ := net.SplitHostPort(c.Admin)
	return []string{host, c.Cluster.Advertise}
}

// all returns the guards of all ports, and that of the HTTP tokens if there is one.
func (g *guards) all() []*secure.Guard {
	all := []*secure.Guard{g.grpc, g.http, g.peer, g.admin}
	if g.tokens != nil {
		all = append(all, g.tokens)
	}
	return all
}

// reportEnvoy counts and logs a call that Envoy's configuration makes invalid. from is Envoy's address.
func (n *Node) reportEnvoy(from string, err error) {
	n.guards.grpc.Refuse(secure.Invalid, from, "Envoy sent an invalid request, and may be letting traffic through without rate limiting: "+
		"fix Envoy's configuration",
		slog.String("reason", status.Convert(err).Message()))
}

// watchCredentials starts goroutines that read the ports' files again when they change, until ctx ends.
func (n *Node) watchCredentials(ctx context.Context) {
	for _, g := range n.guards.all() {
		n.workers.Go(func() { g.Watch(ctx) })
	}
}

// listen listens on the TCP address at, host:port. g is the port's guard, which limits its connections. The caller must close the
// listener. n.guards must be set. The error names the port's flag.
func (n *Node) listen(at string, g *secure.Guard) (net.Listener, error) {
	lis, err := n.listenTCP(at)
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", g.Name, address.ExplainListen(err))
	}
	switch g {
	case n.guards.http:
		lis = triage.Listen(lis, nodeLoad{n})
	case n.guards.peer:
		lis = retransmit.Listener(lis)
	}
	return g.Listen(rawconn.Listen(lis), n.guards.maxConnections), nil
}

// acceptNotes returns a note for each port that has recently failed to accept connections. It is no
// problem, because anyone who opens enough connections can cause it.
func acceptNotes(ports ...*secure.Guard) (notes []diagnosis.Message) {
	for _, g := range ports {
		if time.Since(g.LastAcceptError()).Abs() < diagnosis.RecentFor {
			notes = append(notes, diagnosis.AcceptFailing.Message("in the last 2 minutes, --"+g.Name+" could not accept connections, so new callers had to wait. "+
				"The usual cause is the limit on open files: raise it, or lower --max-connections"))
		}
	}
	return notes
}

func (n *Node) listenTCP(at string) (net.Listener, error) {
	if n.network != nil {
		return n.network.Listen(at)
	}
	return net.Listen("tcp", at)
}

// dialer returns the function that connects to other servers, or nil for the operating system's.
func (n *Node) dialer() securerpc.DialFunc {
	if n.network == nil {
		return nil
	}
	return n.network.Dial
}

// plainTextNotes returns a note for each port for gateways that takes TLS and plain text, and has callers in plain text.
func (n *Node) plainTextNotes() (notes []string) {
	for _, g := range []*secure.Guard{n.guards.grpc, n.guards.http} {
		if callers := g.PlainCallers(); len(callers) > 0 {
			notes = append(notes, fmt.Sprintf("these callers connected to --%s without TLS in the last ten minutes, and --tls-mode=require would reject them: %s",
				g.Name, strings.Join(callers, ", ")))
		}
	}
	return notes
}

// protectPeers sets in of how nodes encrypt and authenticate their connections.
func (n *Node) protectPeers(of *cluster.Config) {
	of.Listen = func(at string) (net.Listener, error) { return n.listen(at, n.guards.peer) }
	of.PeerServer = securerpc.ServerOptions(n.guards.peer, autherror.Status)
	of.PeerDial = securerpc.DialOptionsOver(n.guards.peer, n.dialer())
}

// warnCallerPort logs a warning if other machines can reach the gRPC or HTTP port, and it lacks
// credentials or encryption.
func (n *Node) warnCallerPort(name string, g *secure.Guard, at net.Addr) {
	hasCredentials := g.Authenticated() || g == n.guards.http && n.guards.tokens != nil
	if hasCredentials || isLoopback(at) || g.TakesPlainText() {
		g.WarnIfUnencrypted(name, at)
		return
	}
	n.log.Warn("every machine that reaches this port can use up customers' limits: require tokens or client certificates, or restrict access to the port",
		"port", g.Name, "address", at.String())
}

// warnCluster logs a warning if other machines can reach the peer port and it takes plain text, or if
// gossip encryption is only half turned on. c must not be nil, and n.guards must be set.
func (n *Node) warnCluster(c *cluster.Config) {
	if at, err := net.ResolveTCPAddr("tcp", c.Peer); err == nil {
		n.guards.peer.WarnIfUnencrypted("peer", at)
	}
	at, err := net.ResolveTCPAddr("tcp", c.Gossip)
	if err == nil && !isLoopback(at) && len(c.GossipKeys) > 0 && c.GossipKeyMode.TakesPlainText() {
		n.log.Warn("the gossip port is reachable from other machines, and accepts unencrypted gossip from anyone: "+
			"once all nodes encrypt their gossip, set --gossip-key-mode=require",
			"address", c.Gossip, "mode", string(c.GossipKeyMode))
	}
}
