package servecmd

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/demo"
	"github.com/overten/sluice/cmd/sluice/internal/democluster"
)

const (
	// demoRestartDelay leaves the user time to look at the cluster while a node is down.
	demoRestartDelay = 30 * time.Second
	// demoCallTimeout is long enough for a call to wait for a failover, even on a busy machine.
	demoCallTimeout = 5 * time.Second
	// demoDrainTimeout is short because Ctrl-C also reaches the nodes, and the gateway can't release
	// the leases of in-flight requests without them.
	demoDrainTimeout = time.Second
)

// runClusterDemo runs `sluice demo --cluster` until the context of cmd ends.
func runClusterDemo(cmd *cobra.Command, ports demoPorts, log *slog.Logger) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	if err := errors.Join(checkNodeAddress("grpc", ports.grpc), checkNodeAddress("admin", ports.admin)); err != nil {
		return err
	}
	if err := ports.complete(cmd.Flags(), "sluice demo --cluster"); err != nil {
		return err
	}
	config, err := demo.GatewayConfig()
	if err != nil {
		return err
	}
	nodes, err := democluster.Plan(ports.grpc, ports.admin)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "Starting three nodes...")
	group, err := democluster.Start(ctx, nodes)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	defer group.Stop()
	config.Limiter, config.Timeout, config.HasTimeout = nodes.List(democluster.GRPCOf), demoCallTimeout, true
	run := &gatewayRun{config: config, log: log, drainTimeout: demoDrainTimeout}
	return serveSampleAPI(ctx, run, ports.listen, func(addr string) {
		greetCluster(out, addr, nodes, group.Dir)
		group.KeepRunning(ctx, out, demoRestartDelay)
	})
}

// checkNodeAddress returns an error unless the flag's value is an address on 127.0.0.1. The nodes
// use a well-known secret, so other machines must not reach them.
func checkNodeAddress(flag, value string) error {
	if host, _, _ := net.SplitHostPort(value); host != democluster.Host {
		return fmt.Errorf("--%s: with --cluster, this must be an address on %s: use %s for a free port", flag, democluster.Host, cli.AnyPort)
	}
	return nil
}

// greetCluster prints the nodes and the steps of a failover test. addr is the gateway's address.
// The commands list all nodes, so that they work whichever node is down.
func greetCluster(out io.Writer, addr string, nodes democluster.Nodes, logDir string) {
	rows := [][]string{{"name", "PID", "gRPC", "HTTP", "admin"}}
	for _, node := range nodes {
		rows = append(rows, []string{node.Name, strconv.Itoa(node.PID), node.GRPC, node.HTTP, node.Admin})
	}
	fmt.Fprintf(out, `The cluster is ready: all three nodes are healthy, and every partition has a replica.

%[1]s
In a second terminal, kill a node and see that the counts survive:

1. Use 400 of this key's 1000 requests per day. That leaves 600.
   sluice check --key %[2]s --cost 400 --addr %[3]s
2. Find the key's leader, in the line "held by".
   sluice inspect --key %[2]s --admin %[4]s
3. Kill that node, with its PID from the table.
   kill -9 PID
4. Send one more request. The replica has taken over, so 599 are left.
   sluice check --key %[2]s --addr %[3]s
   The output says "degraded", because a crash can lose the counts of its last moments.
5. See which node is down. Wait until the cluster is healthy before you kill another.
   sluice status --admin %[4]s

A sample API is running behind a gateway that uses all three nodes:
   curl -i -H 'Authorization: Bearer %[2]s' http://%[5]s/verify

The keys %[6]s, %[7]s and %[8]s work too.
The status page is at http://%[9]s/statusz
The nodes' logs are in %[10]s

Press Ctrl-C to stop the demo.
`, cli.Table("  ", rows), demo.KeyDaily, nodes.List(democluster.GRPCOf), nodes.List(democluster.AdminOf), addr,
		demo.KeyFree, demo.KeyPro, demo.KeyEnterprise, nodes[0].Admin, logDir)
}
