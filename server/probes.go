package server

import (
	"context"
	"fmt"
	"net"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/secure/securehttp"
	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/internal/web/probes"
	"github.com/overten/sluice/proto/autherror"
)

// probePorts are the ports of Config.Healthcheck and Config.Metrics. With them the port for operators can stay closed to other machines.
type probePorts struct {
	healthcheck, metrics net.Listener // nil: there is none
}

// listenForProbes listens on c.Healthcheck and c.Metrics, unless they are "", and stores the listeners in n.probes. n.guards must
// be set. The error names the port's flag; the caller must call cleanUp then.
func (n *Node) listenForProbes(c *Config) error {
	for _, port := range []struct {
		flag, at string
		lis      *net.Listener
	}{{"healthcheck", c.Healthcheck, &n.probes.healthcheck}, {"metrics", c.Metrics, &n.probes.metrics}} {
		if port.at == "" {
			continue
		}
		lis, err := n.listenTCP(port.at)
		if err != nil {
			return fmt.Errorf("--%s: %w", port.flag, address.ExplainListen(err))
		}
		*port.lis = secure.Limit(lis, n.guards.maxConnections, n.log)
		n.log.Info("listening for probes", "page", "/"+port.flag, "address", lis.Addr().String())
	}
	return nil
}

// serveProbes starts a goroutine for each port that listenForProbes has opened, which serves it until ctx ends. Their errors go
// to Failed.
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
		page := securehttp.HideFromWebPages(n.metrics.Handler(version), nil, autherror.Write)
		n.workers.Go(func() { n.reportFailure(probes.ServePage(ctx, lis, probes.Metrics, page, n.log)) })
	}
}

// unhealthy returns why /healthcheck of Config.Healthcheck fails, "" if it does not. Once it has passed, only a shutdown fails it: a
// liveness probe would restart a node that has lost sight of the others, and its counts would be lost.
func (n *Node) unhealthy() string {
	if n.currentPhase() == ready {
		return n.awaitedRules()
	}
	return n.notReady()
}
