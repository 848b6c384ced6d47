package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/secure/securerpc"
	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/server/internal/port/envoy/xds"
)

// DefaultXDSNodeID is the node id for which Envoy Gateway serves the rules.
const DefaultXDSNodeID = "envoy-ratelimit"

// XDS says from which server a node gets the rules for Envoy's rate limit service. Calls of that service fail until it has any.
type XDS struct {
	Server string        // required: host:port
	NodeID string        // "": DefaultXDSNodeID
	TLS    secure.Dialer // its TokenFile is ignored
	// NoWait lets the node become ready without rules, once its first attempt to get them has failed or has taken 3 s.
	NoWait bool
}

// firstAttempt is how long a new node waits for the xDS server alone.
const firstAttempt = 3 * time.Second

// initXDS validates c.XDS, which must not be nil, and sets n.xds, still without rules. It does not connect: followXDS
// does. c.Log must be set. Call it before n is shared: it takes no lock.
func (n *Node) initXDS(c *Config) error {
	switch _, _, err := address.Dial(c.XDS.Server, "18001"); {
	case err != nil:
		return fmt.Errorf("--xds-server: %w", err)
	case c.EnvoyConfig != "":
		return errors.New("--xds-server and --envoy-config cannot be used together: remove one of them")
	case !c.EnvoyRateLimit:
		return errors.New("--xds-server needs Envoy's rate limit service, but --envoy-ratelimit has turned it off")
	}
	credentials, err := c.XDS.TLS.Open(c.Log)
	if err != nil {
		return fmt.Errorf("TLS for --xds-server: %w", err)
	}
	options := securerpc.OptionsOver(credentials, n.dialer())
	if n.network != nil {
		options = append(options, grpc.WithContextDialer(n.network.Dial))
	}
	n.xds = newXDSRules(c.XDS, c.Log, n.wallTime)
	n.xdsTLS = credentials
	n.xds.client = xds.Client{
		Server: c.XDS.Server, NodeID: cmp.Or(c.XDS.NodeID, DefaultXDSNodeID), Options: options,
		Connected: n.xds.connected, Lost: n.xds.lost, Take: func(r *xds.Response) error { return n.takeRules(r, "") },
	}
	return n.reloader.ExpectRules()
}

// followXDS starts the goroutines that get the rules from the xDS server or, while there are none, from other members. It does
// not block. They run in n.workers until ctx ends. n.xds must not be nil.
func (n *Node) followXDS(ctx context.Context) {
	n.workers.Go(func() { n.xds.client.Run(ctx) })
	n.workers.Go(func() {
		select {
		case <-ctx.Done():
			return
		case <-n.xds.attempted.Done():
		case <-time.After(firstAttempt):
			n.log.Warn("calls from Envoy will fail until the node receives its rules", "cause", n.xds.whyNoRules())
		}
		n.doWithoutServer(ctx)
	})
}

// doWithoutServer asks the other members for their rules, until the node has any or ctx ends. Without that, a node that starts
// while the xDS server is away would let all requests pass, or with failClosed none. It blocks, and pauses for a second between
// attempts. With XDS.NoWait it lets the node become ready after the first attempt.
// n.xds must not be nil; a node without a cluster only waits.
func (n *Node) doWithoutServer(ctx context.Context) {
	for n.rulesForEnvoy() == nil {
		if n.cluster != nil && n.cluster.AwaitSettled(ctx) == nil {
			for member, data := range n.cluster.EnvoyRulesOfOthers(ctx, n.xds.client.NodeID, firstAttempt) {
				if r, err := xds.Decode(data); err == nil && n.takeRules(r, member) == nil {
					return
				}
			}
		}
		if n.xds.noWait {
			n.xds.ready.set()
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
}

// takeRules applies the rules of a response, unless they mean what the present ones do. member names the node that has passed the
// response on; "": it is from the server. A member's response is ignored if the node has rules. The error says why the node has
// refused all of r; single wrong rules are only logged.
func (n *Node) takeRules(r *xds.Response, member string) error {
	n.xds.taking.Lock()
	defer n.xds.taking.Unlock()
	before, first := n.reloader.Current().Rules, n.rulesForEnvoy() == nil
	if member != "" && !first {
		return nil // the server was faster
	}
	c, err := r.Rules(before)
	if c == nil {
		n.xds.refused(err)
		return err
	}
	if first || c.Fingerprint() != before.Fingerprint() {
		if err := n.reloader.SetRules(c); err != nil {
			n.xds.refused(err)
			return err
		}
		n.log.Info("loaded Envoy rules", "from", cmp.Or(member, n.xds.client.Server), "version", r.Version(), "fingerprint", c.Fingerprint(),
			"domains", len(c.Domains()), "rules", len(c.Rules()))
		for _, w := range c.Warnings() {
			if !slices.Contains(before.Warnings(), w) {
				n.log.Warn("possible mistake in a rule from the xDS server", "warning", w.String())
			}
		}
	}
	n.xds.took(r, member, c.Fingerprint(), err)
	return nil
}

// awaitedRules returns why the node is not ready for want of rules, "" if it waits for none.
func (n *Node) awaitedRules() string {
	if n.xds == nil || n.xds.ready.Err() != nil {
		return ""
	}
	return n.xds.whyNoRules()
}

// awaitRules blocks until the node has rules by xDS or may be ready without them, and returns true. It returns false if ctx ends
// first. Without xDS it returns true at once.
func (n *Node) awaitRules(ctx context.Context) bool {
	if n.xds == nil {
		return true
	}
	select {
	case <-n.xds.ready.Done():
		return true
	case <-ctx.Done():
		return false
	}
}
