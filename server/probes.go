package server

import (
	"context"
	"fmt"
	"net"

	"github.com/overten/sluice/internal/address"
	"github.com/overten/sluice/server/admin/probes"
	"github.com/overten/sluice/server/secure"
)

// probePorts are the ports of Config.Healthcheck and Config.Metrics. With them the port for operators can stay closed to other machines.
type probePorts struct {
	healthcheck, metrics net.Listener // nil: there is none
}

// listenForProbes opens the ports that c has an address for. The error names the port's flag.
func (n *Node) listenForProbes(c *Config) error {
	for _, port := range []struct {
		flag, at string
		lis      *net.Listener
	}{{"healthcheck", c.Healthcheck, &n.probes.healthcheck}, {"metrics", c.Metrics, &n.probes.metrics}} {
		if port.at == "" {
			continue
		}
		lis, err := net.Listen("tcp", port.at)
		if err != nil {
			return fmt.Errorf("--%s: %w", port.flag, address.ExplainListen(err))
		}
		*port.lis = secure.Limit(lis, n.guards.maxConnections, n.log)
		n.log.Info("a port for probes", "page", "/"+port.flag, "address", lis.Addr().String())
	}
	return nil
}

// serveProbes serves the ports until ctx ends.
func (n *Node) serveProbes(ctx context.Context, c *Config) {
	if lis := n.probes.healthcheck; lis != nil {
		n.workers.Go(func() {
			n.reportFailure(probes.ServePage(ctx, lis, probes.Healthcheck, probes.HealthcheckPage(n.unhealthy), n.log))
		})
	}
	if lis := n.probes.metrics; lis != nil {
		version := ""
		if c.Cluster != nil {
			version = c.Cluster.Version
		}
		n.workers.Go(func() { n.reportFailure(probes.ServePage(ctx, lis, "/metrics", n.metrics.Handler(version), n.log)) })
	}
}

// unhealthy returns why /healthcheck of Config.Healthcheck fails, "" if it does not. Once it has passed, only a shutdown fails it: a
// liveness probe would restart a node that has lost sight of the others, and its counts would be lost.
func (n *Node) unhealthy() string {
	if n.phase.Load() == ready {
		return n.awaitedRules()
	}
	return n.notReady()
}
