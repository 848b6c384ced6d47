package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/trace"
)

// shutdownTimeout is how long a node may take, when it ends, to hand over its partitions and answer calls under way.
const shutdownTimeout = 40 * time.Second

// serveFlags are the flags of `sluice serve`.
type serveFlags struct {
	grpc, policyFile, keyFile, whenFull string
	http, httpTokenFile                 string
	healthcheck, metrics                string
	httpFields                          bool
	envoyRateLimit, envoyAuthz          bool
	envoyConfig                         string
	maxKeys                             int
	traceEndpoint                       string
	logs                                logFlags
	ports                               portFlags
	xds                                 xdsFlags

	name, peer, gossip, admin, advertise string
	dataDir                              string
	join                                 []string
	whenLost, gossipKeyFile, label       string
	gossipKeyMode                        gossip.Mode
	minMembers                           int
	bootstrapAfter                       time.Duration

	adjust func(*server.Config) // changes what no flag says; nil: nothing
}

// newServe returns the command `sluice serve`.
func newServe() *cobra.Command {
	var f serveFlags
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a node",
		Long: `Serve runs a node until it gets SIGTERM or SIGINT. It then hands its keys to the other nodes,
answers the calls under way, and ends: within about a second, 40 at most.

Nodes that have each other's gossip addresses in --join form a cluster: they share the keys, and
each of them answers for every key. All need the same --key-file, unless all their addresses
are on loopback: then they use a secret that everybody knows, for development.

Without --join a node starts alone, and others may join it. If it has no --key-file either, it
makes a secret of its own: no other node can join it, and a restart voids its lease ids.

Without --policy it has the tiers free (10 requests a minute, 2 runs), pro (60, 10) and
enterprise (600, 50). Keys have the tier free unless a call names another.

The files of --policy and --envoy-config are read again when they change, and on SIGHUP; those of
certificates and tokens when they change. A wrong file is refused, and the old contents stay in
use. Counts are kept. sluice reload reads all of them at once, and fails if one is rejected.

A log that nobody reads does not stop a node: lines beyond 1 MiB are lost, and counted.`,
		Example: `  sluice serve
  sluice serve --policy policy.yaml --key-file /etc/sluice/key --max-keys 2000000
  SLUICE_GRPC=0.0.0.0:7070 sluice serve --log-format json

  # a cluster of three on one machine
  sluice serve --name a --join 127.0.0.1:7946,127.0.0.2:7946,127.0.0.3:7946
  sluice serve --name b --join 127.0.0.1:7946,127.0.0.2:7946,127.0.0.3:7946 \
    --grpc 127.0.0.2:7070 --http 127.0.0.2:7080 --peer 127.0.0.2:7071 --gossip 127.0.0.2:7946 --admin 127.0.0.2:7090
  sluice serve --name c --join 127.0.0.1:7946,127.0.0.2:7946,127.0.0.3:7946 \
    --grpc 127.0.0.3:7070 --http 127.0.0.3:7080 --peer 127.0.0.3:7071 --gossip 127.0.0.3:7946 --admin 127.0.0.3:7090`,
		Args: onlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runService(cmd, &f.logs, func(log *slog.Logger, hangups <-chan os.Signal) error {
				return f.serve(cmd, log, hangups)
			})
		},
	}
	f.addAll(cmd)
	return cmd
}

// addAll defines all flags of a node on cmd.
func (f *serveFlags) addAll(cmd *cobra.Command) {
	f.add(cmd.Flags())
	f.ports.add(cmd.Flags())
	f.logs.add(cmd)
}

// serve runs a node until the context of cmd ends or the node fails, and then shuts it down. It returns an error if
// the flags or files are wrong, if the node cannot start or fails, or if the shutdown is not clean. The node reads
// its policy file again at each signal from hangups. The flags of cmd must be parsed. serve blocks, and leaves it to the caller
// to print the error.
func (f *serveFlags) serve(cmd *cobra.Command, log *slog.Logger, hangups <-chan os.Signal) error {
	if err := f.checkAddresses(); err != nil {
		return err
	}
	if len(f.join) == 0 {
		if cmd.Flags().Changed("join") {
			log.Warn("--join is empty: this node joins no other, and counts alone")
		}
		f.avoidTakenPorts(cmd.Flags(), log)
	}
	f.fitMemory(cmd.Flags().Changed("max-keys"), memoryLimits(), log)
	config, err := f.config(log)
	if err != nil {
		return err
	}
	if f.adjust != nil {
		f.adjust(&config)
	}
	reloads := listenForReloads(cmd.Context(), log) // first, so that a node that serves calls can always be reloaded
	defer reloads.close()
	node, err := server.Start(config)
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(cmd.Context())
	var background sync.WaitGroup
	background.Go(func() { paceCollector(running, node.TableMemory) })
	background.Go(func() { reloadOnHangup(running, hangups, node) })
	background.Go(func() { reloads.serve(running, node.Reload) })
	defer background.Wait()
	defer stop()
	notifyStarted(log)
	return untilDone(cmd.Context(), node)
}

// add defines the flags on to, except those of logs and ports.
func (f *serveFlags) add(to *pflag.FlagSet) {
	to.StringVar(&f.grpc, "grpc", usualGRPC, "`address` for gateways and clients that ask over gRPC")
	to.StringVar(&f.http, "http", "127.0.0.1:7080", "`address` for gateways and clients that ask over HTTP; empty for none")
	to.StringVar(&f.httpTokenFile, "http-token-file", "", "`file` with tokens, one a line: JSON calls on --http then need one, and at /v1/auth one lets a gateway choose tier and cost")
	to.BoolVar(&f.httpFields, "http-ietf-headers", false, "add the headers RateLimit and RateLimit-Policy to answers over HTTP and to Envoy")
	to.BoolVar(&f.envoyRateLimit, "envoy-ratelimit", true, "serve Envoy's rate limit service on --grpc too")
	to.BoolVar(&f.envoyAuthz, "envoy-authz", true, "serve Envoy's external authorization on --grpc too")
	to.StringVar(&f.envoyConfig, "envoy-config", "", "`file` or folder with rules for Envoy's rate limit service, in the format of envoyproxy/ratelimit")
	f.xds.add(to)
	to.StringVar(&f.policyFile, "policy", "", "policy `file`: tiers, and which key has which")
	to.StringVar(&f.keyFile, "key-file", "", "`file` with the cluster's secret, at least 16 bytes")
	to.IntVar(&f.maxKeys, "max-keys", 10_000_000, "how many keys the node may have in memory, copies included, about 100 bytes each: up to 100,000,000; the default is lower where memory is small")
	to.StringVar(&f.whenFull, "when-full", "closed", "what becomes of new keys beyond --max-keys: open (allowed uncounted), displace (each takes the place of a key that has used next to nothing) or closed (denied)")

	to.StringVar(&f.traceEndpoint, "trace-endpoint", "", "`address` of an OpenTelemetry collector (OTLP over gRPC) for calls that come with a sampled traceparent: host:port, or https://host:port for TLS (default that of OTEL_EXPORTER_OTLP_ENDPOINT)")

	to.StringVar(&f.name, "name", "", "unique `name` in the cluster, the same after a restart (default the host's name)")
	to.StringVar(&f.peer, "peer", "127.0.0.1:7071", "`address` for other nodes")
	to.StringVar(&f.gossip, "gossip", "127.0.0.1:7946", "`address` for gossip, TCP and UDP")
	to.StringVar(&f.admin, "admin", usualAdmin, "`address` for operators: sluice status and its like, /statusz, /metrics; empty for none")
	to.StringVar(&f.healthcheck, "healthcheck", "", "`address` of a port in plain text that only has /healthcheck: 500 until the node is ready for the first time, then 200 until SIGTERM (default none)")
	to.StringVar(&f.metrics, "metrics", "", "`address` of a port in plain text that only has /metrics, for everybody (default none)")
	to.StringVar(&f.advertise, "advertise", "", "`IP` or host name by which others reach this node (default that of --gossip)")
	to.StringSliceVar(&f.join, "join", nil, "gossip `addresses` of other nodes, DNS names too, separated by commas; its own may be among them")
	to.DurationVar(&f.bootstrapAfter, "bootstrap-after", cluster.DefaultBootstrapAfter, "with --join: start alone if no other node was reached for so long")
	to.IntVar(&f.minMembers, "min-members", 1, "decide nothing while fewer members than this can be reached; above 1, an allowed request also waits until another node has a copy")
	to.StringVar(&f.whenLost, "when-lost", "open", "what keys get whose counts were lost with both their node and its copy, until these would have expired: open (their full limits), half (half of them) or closed (no answer)")
	to.StringVar(&f.gossipKeyFile, "gossip-key-file", "", "`file` with keys that encrypt gossip, one a line in base64, of 16, 24 or 32 bytes: the first encrypts, all decrypt")
	to.StringVar((*string)(&f.gossipKeyMode), "gossip-key-mode", "", "with --gossip-key-file, how nodes speak while encryption is turned on or off, one step after the other on all nodes: accept (send plain text, take both), dial (send encrypted, take both) or require (encrypted only, as without this flag)")
	to.StringVar(&f.dataDir, "data-dir", "", "`directory` of this node alone where counts and leases are kept for when all nodes stop; needs --key-file (default: a stop of all nodes forgets them)")
	to.StringVar(&f.label, "label", "", "`label` of the cluster: nodes of another do not mix with it")
}

// avoidTakenPorts sets the port of f.http, f.peer, f.gossip and f.admin to 0, which means any free port, where the default is
// taken, and logs a warning for each. So a second node can start on the same machine. Flags that the user has given stay as they
// are. It is only for nodes that join no other. flags must be the parsed flags that are bound to f. To test a port, it opens and
// closes it.
func (f *serveFlags) avoidTakenPorts(flags *pflag.FlagSet, log *slog.Logger) {
	for name, address := range map[string]*string{"http": &f.http, "peer": &f.peer, "gossip": &f.gossip, "admin": &f.admin} {
		if !flags.Changed(name) && errTaken(*address) != nil {
			log.Warn("the usual port is taken: using another", "flag", "--"+name, "usual", *address)
			host, _, _ := net.SplitHostPort(*address)
			*address = net.JoinHostPort(host, "0")
		}
	}
}

// config returns the configuration of the node, and reads the files with secrets for it. It returns an error if a
// flag is invalid, such a file cannot be read, or other machines could reach a cluster without a secret. It logs a warning
// if the secret is missing otherwise, or probably has a mistake in it. It starts nothing. Call checkAddresses before. After an
// error c must not be used.
func (f *serveFlags) config(log *slog.Logger) (c server.Config, err error) {
	c = server.Config{
		GRPC: f.grpc, HTTP: f.http, HTTPTokenFile: f.httpTokenFile, HTTPFields: f.httpFields, EnvoyRateLimit: f.envoyRateLimit, EnvoyAuthz: f.envoyAuthz,
		EnvoyConfig: f.envoyConfig, Admin: f.admin, PolicyFile: f.policyFile, MaxKeys: f.maxKeys, Log: log, Ports: f.ports.ports(),
		Healthcheck: f.healthcheck, Metrics: f.metrics,
	}
	if f.maxKeys < 1 || f.maxKeys > limiter.MaxKeys {
		return c, fmt.Errorf("--max-keys: is %d, must be from 1 to %d", f.maxKeys, limiter.MaxKeys)
	}
	if err := errors.Join(f.ports.check(), checkFiles([]flagFile{{"http-token-file", f.httpTokenFile, tokens}})); err != nil {
		return c, err
	}
	switch {
	case f.dataDir != "" && f.keyFile == "":
		return c, errors.New("--data-dir: it needs --key-file, as what is stored can only be used with the same secret. Make the file with: openssl rand -hex 32")
	case f.keyFile != "":
		if c.Secret, err = server.ReadSecret(f.keyFile); err != nil {
			return c, fmt.Errorf("--key-file: %w", err)
		}
		if what := probableMistake(c.Secret); what != "" {
			log.Warn("the cluster's secret contains what is probably a mistake, and it counts: leave the file as it is until you change the secret of all nodes together",
				"file", f.keyFile, "contains", what)
		}
	case len(f.join) > 0:
		if open := f.beyondLoopback("peer", "gossip", "advertise", "grpc", "http", "admin"); open != "" {
			return c, fmt.Errorf("--join: it needs --key-file, as %s is not on loopback: give all nodes the same file, made by: openssl rand -hex 32", open)
		}
		log.Warn("without --key-file this cluster uses a secret that everybody knows: for development only")
		c.Secret = []byte("sluice development secret")
	case f.beyondLoopback("peer", "gossip", "advertise") != "":
		log.Warn("without --key-file this node has a secret of its own, and no other node can join it")
	}
	if f.traceEndpoint != "" || trace.Wanted() {
		c.Trace = &trace.Config{Endpoint: f.traceEndpoint}
	}
	if c.WhenFull, err = parseWhenFull(f.whenFull); err != nil {
		return c, err
	}
	if c.WhenFull == limiter.Displace && f.maxKeys < keysToDisplace {
		log.Warn("--when-full=displace may find no key to displace in so small a table, and then the new one is denied: raise --max-keys",
			"max_keys", f.maxKeys, "at_least", keysToDisplace)
	}
	if c.XDS, err = f.xds.config(); err != nil {
		return c, err
	}
	c.Cluster, err = f.cluster()
	return c, err
}

// cluster returns the part of the configuration that is about the cluster, and reads --gossip-key-file for it.
// Without --name the node gets the name of its host. An error names the flag: --when-lost is invalid, that file is wrong, or the
// host's name is not known.
func (f *serveFlags) cluster() (*cluster.Config, error) {
	c := &cluster.Config{
		Name: f.name, Peer: f.peer, Gossip: f.gossip, Advertise: f.advertise, Join: f.join, BootstrapAfter: f.bootstrapAfter,
		MinMembers: f.minMembers, Label: f.label, Version: programVersion(), DataDir: f.dataDir, GossipKeyMode: f.gossipKeyMode,
	}
	if c.Name == "" {
		host, err := os.Hostname()
		if err != nil {
			return nil, fmt.Errorf("--name: the host's name is not known: %w", err)
		}
		c.Name = host
	}
	if err := oneOf("when-lost", f.whenLost, "open", "half", "closed"); err != nil {
		return nil, err
	}
	c.Lost = map[string]ownership.Lost{"open": ownership.LostOpen, "half": ownership.LostHalf, "closed": ownership.LostClosed}[f.whenLost]
	if f.gossipKeyFile != "" {
		var err error
		if c.GossipKeys, err = readGossipKeys(f.gossipKeyFile); err != nil {
			return nil, fmt.Errorf("--gossip-key-file: %w", err)
		}
	}
	return c, nil
}

// keysToDisplace is the least --max-keys with which nearly every new key finds one to displace. It displaces only keys of its own
// partition, which is one of 1,021.
const keysToDisplace = 20_000

// parseWhenFull returns the value of --when-full, or an error that names the flag.
func parseWhenFull(s string) (limiter.WhenFull, error) {
	values := map[string]limiter.WhenFull{"open": limiter.Open, "displace": limiter.Displace, "closed": limiter.Closed}
	return values[s], oneOf("when-full", s, "open", "displace", "closed")
}

// reloadOnHangup makes node read its policy file again at each signal from hangups. It blocks until ctx ends, so run it in a
// goroutine.
func reloadOnHangup(ctx context.Context, hangups <-chan os.Signal, node *server.Node) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-hangups:
			node.ReloadPolicy()
		}
	}
}

// untilDone waits until ctx ends or the node fails, and then shuts the node down, for at most shutdownTimeout. It
// returns the error of the node, or else that of the shutdown.
func untilDone(ctx context.Context, node *server.Node) error {
	var failed error
	select {
	case <-ctx.Done():
	case failed = <-node.Failed():
	}
	if err := shutdown(ctx, node.Shutdown); err != nil && failed == nil {
		return unclean(err)
	}
	return failed
}

// shutdown calls stop with a context that lasts for shutdownTimeout, even if ctx has ended, and returns its error.
func shutdown(ctx context.Context, stop func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	return stop(ctx)
}

// unclean returns the error of a shutdown with what it means for callers: calls were cut off if err says that the
// time was up.
func unclean(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("calls were cut off after %v: %w", shutdownTimeout, err)
	}
	return fmt.Errorf("the shutdown was not clean: %w", err)
}
