package servecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/demo"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/server"
)

// demoPorts are the addresses that the flags of `sluice demo` give.
type demoPorts struct{ listen, grpc, admin string }

// NewDemo returns the command `sluice demo`.
func NewDemo(version string) *cobra.Command {
	var (
		ports     demoPorts
		logs      logFlags
		clustered bool
	)
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Try Sluice with a node, a gateway and a sample API in one process",
		Long: `Demo runs a node, a gateway and a sample API on loopback, with well-known API keys. It prints
commands that you can try. While the demo is running, sluice top, status, inspect and check work
without an address flag.

With --cluster, the demo runs three nodes as separate processes on 127.0.0.1. It shows you how to
kill a node and see that the counts survive. A node that exits is restarted after 30 seconds.
--grpc and --admin set the first node's addresses. If you change --grpc, the nodes use free ports
wherever no flag sets one.

The demo stops on Ctrl-C, on SIGTERM, or when you close its terminal.`,
		Example: `  sluice demo
  curl -i -H 'Authorization: Bearer sk_live_demo_free' http://127.0.0.1:8080/verify
  sluice demo --cluster`,
		Args: cli.OnlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			defer cli.EndOnHangup(cmd)()
			return runService(cmd, &logs, func(log *slog.Logger, _ <-chan os.Signal) error {
				if clustered {
					return runClusterDemo(cmd, ports, log)
				}
				if err := ports.complete(cmd.Flags(), "sluice demo"); err != nil {
					return err
				}
				return runDemo(cmd.Context(), cmd.OutOrStdout(), ports, version, log)
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&ports.listen, "listen", "127.0.0.1:8080", "listen `address` of the gateway")
	f.StringVar(&ports.grpc, "grpc", cli.DefaultGRPC, "listen `address` of the node's gRPC port")
	f.StringVar(&ports.admin, "admin", cli.DefaultAdmin, "listen `address` of the admin port, or empty to turn it off; a free port is used if the default is taken")
	f.BoolVar(&clustered, "cluster", false, "run three nodes as separate processes, so that you can kill one and watch the failover")
	logs.add(cmd)
	return cmd
}

// complete returns an error if an address of p is invalid or taken. If one is taken, the error
// suggests a command line that starts with command. If --admin was not given and its default is
// taken, complete sets p.admin to cli.AnyPort. p must hold the values of flags.
func (p *demoPorts) complete(flags *pflag.FlagSet, command string) error {
	if err := errors.Join(checkListen("listen", p.listen, "8080"), checkListen("grpc", p.grpc, "7070"), checkOptional("admin", p.admin, "7090")); err != nil {
		return err
	}
	var taken []error
	var instead strings.Builder
	instead.WriteString(command)
	for _, name := range []string{"listen", "grpc", "admin"} {
		value := flags.Lookup(name).Value.String()
		switch err := errTaken(value); {
		case err != nil && name == "admin" && !flags.Changed(name):
			p.admin = cli.AnyPort
		case err != nil:
			taken = append(taken, cli.ForFlag(name, err))
			instead.WriteString(" --" + name + "=" + cli.AnyPort)
		case flags.Changed(name):
			instead.WriteString(" --" + name + "=" + value)
		}
	}
	if len(taken) > 0 {
		return errors.Join(append(taken, errors.New("to use free ports, run: "+instead.String()))...)
	}
	return nil
}

// runDemo runs the node, the API and the gateway until ctx ends. Then it stops the gateway first and the node last.
// It blocks meanwhile. Call ports.complete before. It prints to out what to try. It returns an error if one of them cannot start,
// or if the gateway fails.
func runDemo(ctx context.Context, out io.Writer, ports demoPorts, version string, log *slog.Logger) error {
	config, err := demo.GatewayConfig()
	if err != nil {
		return err
	}
	node, err := server.Start(server.Config{
		GRPC: ports.grpc, Admin: ports.admin, Policy: config.Policy, MaxKeys: 100_000, Log: log,
		Cluster: &cluster.Config{Name: "demo", Peer: cli.AnyPort, Gossip: cli.AnyPort, Version: version}, // for the port for operators
	})
	if err != nil {
		return err
	}
	defer func() { _ = shutdown(ctx, node.Shutdown) }()
	if err := node.Cluster().AwaitSettled(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	config.Limiter = node.Addr()
	run := &gatewayRun{config: config, log: log, drainTimeout: gateway.DefaultDrainTimeout}
	return serveSampleAPI(ctx, run, ports.listen, func(addr string) { greet(out, addr, node.Addr(), node.AdminAddr()) })
}

// serveSampleAPI runs the sample API, with the gateway run in front of it, until ctx ends. It calls
// listening with the gateway's address as soon as that port is open.
func serveSampleAPI(ctx context.Context, run *gatewayRun, listen string, listening func(addr string)) error {
	worker, err := client.New(run.config.Limiter, client.WithLogger(run.log))
	if err != nil {
		return err
	}
	defer worker.Close()
	api := demo.NewUpstream(worker)
	defer api.Close()
	apiServer := &http.Server{Handler: api, ReadHeaderTimeout: 10 * time.Second}
	apiListener, err := net.Listen("tcp", cli.AnyPort)
	if err != nil {
		return err
	}
	go func() {
		if err := apiServer.Serve(apiListener); !errors.Is(err, http.ErrServerClosed) {
			run.log.Error("the demo's sample API stopped", "error", err)
		}
	}()
	defer func() { _ = shutdown(ctx, apiServer.Shutdown) }()

	lis, err := net.Listen("tcp", listen)
	if err != nil {
		return cli.ForFlag("listen", address.ExplainListen(err))
	}
	listening(lis.Addr().String())
	run.upstream = &url.URL{Scheme: "http", Host: apiListener.Addr().String()}
	run.clients = secure.Limit(lis, 0, run.log)
	return run.serve(ctx)
}

// greet prints the keys of the demo and requests to try. addr is the address of the gateway. grpc and admin are the node's
// addresses for gateways and operators. If admin is "", it leaves out the commands for operators.
func greet(out io.Writer, addr, grpc, admin string) {
	fmt.Fprintf(out, `A sample API with Sluice in front of it is running at http://%[1]s.

API keys:
  %[2]s: 10 requests per minute, 2 concurrent runs
  %[3]s: 60 requests per minute, 10 concurrent runs
  %[4]s: 600 requests per minute, 50 concurrent runs
  %[5]s and %[6]s: always rejected

Try:

  curl -i -H 'Authorization: Bearer %[2]s' http://%[1]s/verify
  curl -i -H 'Authorization: Bearer %[2]s' http://%[1]s/excel/generate -d '{"ms": 5000}'
  curl -i -H 'Authorization: Bearer %[3]s' http://%[1]s/excel/generate -d '{"ms": 5000, "async": true}'
  curl -i -H 'Authorization: Bearer %[3]s' 'http://%[1]s/verify?fail=insufficient_credits'
  sluice check --key %[2]s%[7]s
`, addr, demo.KeyFree, demo.KeyPro, demo.KeyEnterprise, demo.KeySuspended, demo.KeyRevoked, cli.TextUnless(grpc == cli.DefaultGRPC, " --addr "+grpc))
	if admin != "" {
		fmt.Fprintf(out, `  sluice top%[1]s
  sluice status%[1]s
  sluice inspect --key %[2]s%[1]s

The status page is at http://%[3]s/statusz
`, cli.TextUnless(admin == cli.DefaultAdmin, " --admin "+admin), demo.KeyFree, admin)
	}
	fmt.Fprintln(out, "\nPress Ctrl-C to stop the demo.")
}
