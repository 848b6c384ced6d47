package servecmd

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/server"
)

// RatelimitName is the name of envoyproxy/ratelimit's program. By that name this program takes its place.
const RatelimitName = "ratelimit"

const ratelimitHelp = `When this program is named ratelimit, it runs sluice serve as a replacement for envoyproxy/ratelimit.
It takes no arguments and reads the environment variables of envoyproxy/ratelimit.

The SLUICE_* variables take precedence. There is one for each flag in sluice serve --help.
To share counts between replicas, set SLUICE_JOIN and SLUICE_KEY_FILE.
`

// A standIn is a node that takes the place of envoyproxy/ratelimit.
type standIn struct {
	serveFlags
	env       oldEnvironment
	ratelimit server.Ratelimit
	traces    bool // the collector that the environment names speaks gRPC
}

// NewRatelimit returns the program's only command by the name ratelimit.
func NewRatelimit(version string) *cobra.Command {
	s := standIn{version: version}
	return s.command()
}

// command returns the command `ratelimit`, with its flags bound to s. It takes them from the environment alone, and runs a node.
func (s *standIn) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: RatelimitName, Args: cobra.ArbitraryArgs, DisableFlagParsing: true, SilenceUsage: true, SilenceErrors: true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Equal(args, []string{"--help"}) || slices.Equal(args, []string{"-h"}) {
				_, err := fmt.Fprint(cmd.OutOrStdout(), ratelimitHelp)
				return err
			}
			if err := s.configure(cmd.Context(), cmd); err != nil {
				return err
			}
			return runService(cmd, &s.logs, func(log *slog.Logger, hangups <-chan os.Signal) error {
				s.warn(log, args)
				if len(s.join) > 0 { // else serve does it
					s.avoidTakenPorts(cmd.Flags(), log)
				}
				return s.serve(cmd, log, hangups)
			})
		},
	}
	s.addAll(cmd)
	cli.ReadValuesAlike(cmd)
	s.adjust = s.adjustConfig
	return cmd
}

// configure sets the flags of cmd from the SLUICE_… variables, and the others from those of envoyproxy/ratelimit. It also sets
// s.env, s.ratelimit and s.traces. cmd must come from s.command. Call it once, before the node starts. The error has a line for
// each variable with an invalid value.
func (s *standIn) configure(ctx context.Context, cmd *cobra.Command) error {
	if err := cli.CompleteFlags(cmd.Flags()); err != nil {
		return err
	}
	s.env = oldEnvironment{flags: cmd.Flags(), read: make(map[string]bool)}
	s.env.setPorts()
	s.env.setLogs()
	s.env.setRules()
	s.ratelimit, s.traces = s.env.answers(), s.env.tracesByGRPC()
	s.hostname = s.env.text("HOSTNAME", "")
	s.setClusterPorts(ctx)
	return s.env.err
}

// setClusterPorts sets the flags --peer and --gossip, unless SLUICE_… variables have set them. It opens no port. A node
// that joins others gets ports 7071 and 7946 on the host of --grpc, or on the machine's own address if that host is a wildcard;
// --admin may be set to match. Any other node gets free ports on loopback. s.env.setPorts must have run. Errors go
// to s.env.err.
func (s *standIn) setClusterPorts(ctx context.Context) {
	e := &s.env
	if len(s.join) == 0 {
		e.set("peer", "127.0.0.1:0", "")
		e.set("gossip", "127.0.0.1:0", "")
		return
	}
	if e.flags.Changed("peer") && e.flags.Changed("gossip") {
		return
	}
	host, _, _ := net.SplitHostPort(s.grpc)
	switch ip := net.ParseIP(host); {
	case ip.IsLoopback() && !e.flags.Changed("admin"): // several nodes on one machine
		s.admin = net.JoinHostPort(host, "7090")
	case host == "" || ip.IsUnspecified():
		own, err := gossip.OwnAddress(ctx)
		if err != nil {
			e.fail("GRPC_HOST", "with SLUICE_JOIN: "+err.Error())
			return
		}
		host = own.String()
	}
	e.set("peer", net.JoinHostPort(host, "7071"), "")
	e.set("gossip", net.JoinHostPort(host, "7946"), "")
}

// adjustConfig adds to c what no flag says.
func (s *standIn) adjustConfig(c *server.Config) {
	c.Ratelimit, c.Ports.GRPC.LikeRatelimit = &s.ratelimit, true
	if s.traceEndpoint == "" && !s.traces {
		c.Trace = nil
	}
}

// warn logs warnings for the variables of envoyproxy/ratelimit that have no effect here, and for all of args, the program's
// arguments. It logs no value of these, as one may be a password. configure must have run.
func (s *standIn) warn(log *slog.Logger, args []string) {
	e := &s.env
	if e.isTrue("QUOTA_MODE") {
		s.warnInStatus(log, "QUOTA_MODE has no effect, so every exhausted rule denies requests: set quota_mode in the rules")
	}
	if e.text("GRPC_UDS", "") != "" {
		s.warnInStatus(log, "GRPC_UDS has no effect: point Envoy at the node's TCP port", "address", s.grpc)
	}
	if s.traceEndpoint == "" && !s.traces && e.isTrue("TRACING_ENABLED") {
		s.warnInStatus(log, "tracing is off, because Sluice doesn't support OTLP over HTTP, which TRACING_ENABLED selects: set SLUICE_TRACE_ENDPOINT to the collector's gRPC port")
	}
	if calendar, _ := strconv.ParseBool(e.text("USE_CALENDAR_MONTH_RATE_LIMIT", "")); calendar {
		s.warnInStatus(log, "USE_CALENDAR_MONTH_RATE_LIMIT is ignored: rules with unit: month count the last 30 days, and don't reset on the 1st. "+
			"For calendar months, limit API keys with a policy tier that has per: calendar_month")
	}
	ignored := e.unread()
	for i, arg := range args {
		name, _, _ := strings.Cut(arg, "=")
		if !strings.HasPrefix(name, "-") {
			name = fmt.Sprint("argument ", i+1)
		}
		ignored = append(ignored, name)
	}
	if len(ignored) > 0 {
		log.Warn("Sluice ignores these envoyproxy/ratelimit settings", "ignored", strings.Join(ignored, ", "))
	}
}
