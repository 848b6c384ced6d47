package servecmd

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
	"github.com/overten/sluice/cmd/sluice/internal/cli"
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
	maxKeys, maxCachedKeys, maxLeaseMiB int
	leaseMiBWithLookups                 int // replaces maxLeaseMiB while the policy has a key_lookup; 0: nothing does
	traceEndpoint                       string
	logs                                logFlags
	ports                               portFlags
	xds                                 xdsFlags

	name, peer, gossip, admin, advertise string
	dataDir, zone                        string
	join                                 []string
	whenLost, gossipKeyFile, label       string
	gossipKeyMode                        gossip.Mode
	minMembers                           int
	setAside                             bool
	bootstrapAfter                       time.Duration

	version  string               // of the program
	hostname string               // replaces the machine's, unless it is empty
	adjust   func(*server.Config) // changes what no flag says; nil: nothing
	warnings []string             // see warnInStatus
}

// NewServe returns the command `sluice serve`. The node reports version to operators.
func NewServe(version string) *cobra.Command {
	f := serveFlags{version: version}
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a node",
		Long: `Serve runs a node. On SIGTERM or SIGINT, the node hands its keys over to the other nodes, finishes
its in-flight requests and exits. That usually takes about a second, and at most 40 seconds.

To form a cluster, list the nodes' gossip addresses in --join. Every node then accepts requests for
every key. All nodes need the same cluster secret in --key-file. For development, you can leave out
--key-file if all addresses are on loopback. The nodes then use a well-known secret.

Without --join, a node starts alone, and other nodes can join it later. A node with neither --join
nor --key-file generates a random secret. No other node can join such a node, and its lease IDs
become invalid when it restarts.

Without --policy, the node has three tiers. Keys get the free tier unless a request names another.
  free         10 requests per minute,  2 concurrent runs, uploads up to  10 MiB
  pro          60 requests per minute, 10 concurrent runs, uploads up to  50 MiB
  enterprise  600 requests per minute, 50 concurrent runs, uploads up to 200 MiB

The node reloads the policy, Envoy rules, certificates and tokens when their files change. SIGHUP
also reloads the policy and the Envoy rules. A reload keeps all counts. If a file is invalid, the
node keeps using the previous version. To reload all files and see the result, run sluice reload.

If the log output blocks, the node keeps running. It buffers 1 MiB of log lines, then drops
further lines and counts them.`,
		Example: `  sluice serve
  sluice serve --policy policy.yaml --key-file /etc/sluice/key --max-keys 2000000
  SLUICE_GRPC=0.0.0.0:7070 sluice serve --log-format json

  # a cluster of three nodes on one machine
  sluice serve --name a --join 127.0.0.1:7946,127.0.0.2:7946,127.0.0.3:7946
  sluice serve --name b --join 127.0.0.1:7946,127.0.0.2:7946,127.0.0.3:7946 \
    --grpc 127.0.0.2:7070 --http 127.0.0.2:7080 --admin 127.0.0.2:7090 \
    --peer 127.0.0.2:7071 --gossip 127.0.0.2:7946
  sluice serve --name c --join 127.0.0.1:7946,127.0.0.2:7946,127.0.0.3:7946 \
    --grpc 127.0.0.3:7070 --http 127.0.0.3:7080 --admin 127.0.0.3:7090 \
    --peer 127.0.0.3:7071 --gossip 127.0.0.3:7946`,
		Args: cli.OnlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runService(cmd, &f.logs, func(log *slog.Logger, hangups <-chan os.Signal) error {
				return f.serve(cmd, log, hangups)
			})
		},
	}
	f.addAll(cmd)
	cmd.SetUsageFunc(cli.Usage(serveGroups...))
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
			f.warnInStatus(log, "--join is empty, so this node runs alone and doesn't share its counts")
		}
		f.avoidTakenPorts(cmd.Flags(), log)
	}
	limits := memoryLimits()
	f.fitMemory(cmd.Flags().Changed("max-keys"), limits, log)
	f.fitLeases(cmd.Flags().Changed("max-lease-mib"), limits, log)
	f.fitLookups(cmd.Flags().Changed("max-lease-mib"), limits)
	config, err := f.config(log)
	if err != nil {
		return err
	}
	config.Notes = f.notes(cmd)
	noteLoopback(log, cmd.Flags(), "grpc", "http")
	if f.adjust != nil {
		f.adjust(&config)
	}
	if f.name != "" || f.dataDir == "" {
		return runNode(cmd.Context(), config, hangups)
	}
	hostname, stored := config.Cluster.Name, cluster.StoredName(f.dataDir)
	useStoredName(config.Cluster, stored, log)
	if err := runNode(cmd.Context(), config, hangups); !errors.Is(err, cluster.ErrNameTaken) {
		return err
	}
	config.Cluster.Name, config.Cluster.NameSource = nameOfCopy(hostname, stored), cluster.NameChosen
	log.Warn("starting again under another name, and without the stored counts", "name", config.Cluster.Name)
	return runNode(cmd.Context(), config, hangups)
}

// runNode runs a node until ctx ends or the node fails, and then shuts it down.
func runNode(ctx context.Context, config server.Config, hangups <-chan os.Signal) error {
	reloads := listenForReloads(ctx, config.Log) // first, so that a node that serves calls can always be reloaded
	defer reloads.close()
	node, err := server.Start(config)
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	var background sync.WaitGroup
	background.Go(func() { paceCollector(running, node.TableMemory) })
	background.Go(func() { reloadOnHangup(running, hangups, node) })
	background.Go(func() { reloads.serve(running, node.Reload) })
	defer background.Wait()
	defer stop()
	notifyStarted(config.Log)
	return untilDone(ctx, node)
}

// add defines the flags on to, except those of logs and ports.
func (f *serveFlags) add(to *pflag.FlagSet) {
	to.StringVar(&f.grpc, "grpc", cli.DefaultGRPC, "listen `address` for gRPC calls from gateways and clients")
	to.StringVar(&f.http, "http", "127.0.0.1:7080", "listen `address` for HTTP calls from gateways and clients, or empty to turn the port off")
	to.StringVar(&f.httpTokenFile, "http-token-file", "", "`file` with tokens for the X-Sluice-Token header, one per line. Every call to --http except health checks then needs a token, and gateways can set a tier or a cost of 0 on /v1/auth")
	to.BoolVar(&f.httpFields, "http-ietf-headers", false, "add the RateLimit and RateLimit-Policy headers to HTTP and Envoy responses")
	to.BoolVar(&f.envoyRateLimit, "envoy-ratelimit", true, "serve Envoy's rate limit service on the gRPC port")
	to.BoolVar(&f.envoyAuthz, "envoy-authz", true, "serve Envoy's external authorization (ext_authz) on the gRPC port")
	to.StringVar(&f.envoyConfig, "envoy-config", "", "`file` or directory with rules for Envoy's rate limit service, in the format of envoyproxy/ratelimit")
	f.xds.add(to)
	to.StringVar(&f.policyFile, "policy", "", "policy `file`, which defines the tiers and assigns keys to them (default the three built-in tiers)")
	to.StringVar(&f.keyFile, "key-file", "", "`file` with the cluster secret, at least 16 bytes. All nodes need the same secret")
	to.IntVar(&f.maxKeys, "max-keys", 10_000_000, "maximum number of keys in memory (the key table), including replicas, up to 100,000,000. Listed and looked-up keys may exceed it. Each key uses about 100 bytes. The default is lowered to fit the available memory")
	to.IntVar(&f.maxLeaseMiB, "max-lease-mib", defaultLeaseMiB, "memory for leases and finished runs in `MiB`, including replicas. At this limit, new runs are denied, but those of listed and looked-up keys only a quarter later. The default is lowered to fit the available memory")
	to.StringVar(&f.whenFull, "when-full", "closed", "how to treat new keys when the key table is full: open (allow without counting), displace (evict a key with very little usage) or closed (deny)")

	to.StringVar(&f.traceEndpoint, "trace-endpoint", "", "`address` of an OpenTelemetry collector (OTLP over gRPC): host:port, or https://host:port for TLS. Only calls with a sampled traceparent are traced (default $OTEL_EXPORTER_OTLP_ENDPOINT)")

	to.StringVar(&f.name, "name", "", "`name` of this node, which must be unique in the cluster and stay the same across restarts (default the name in --data-dir, or else the hostname)")
	to.StringVar(&f.zone, "zone", "", "`name` of this node's availability zone or data center. Once all nodes have a zone, each replica is kept in another zone than its leader (default none)")
	to.StringVar(&f.peer, "peer", "127.0.0.1:7071", "listen `address` for calls and replication from other nodes")
	to.StringVar(&f.gossip, "gossip", "127.0.0.1:7946", "listen `address` for gossip between nodes (TCP and UDP)")
	to.StringVar(&f.admin, "admin", cli.DefaultAdmin, "listen `address` of the admin port, which serves /statusz, /metrics and commands such as sluice status. Without a token file or a CA, other machines get only probes and metrics. Empty turns the port off")
	to.StringVar(&f.healthcheck, "healthcheck", "", "listen `address` of a plaintext port that serves only /healthcheck. It returns 500 during startup, then 200 until SIGTERM (default none)")
	to.StringVar(&f.metrics, "metrics", "", "listen `address` of a plaintext port that serves only /metrics, without authentication (default none)")
	to.StringVar(&f.advertise, "advertise", "", "IP `address` or hostname, without a port, that other nodes use to reach this node (default the host of --gossip, or one of this machine's addresses if that is 0.0.0.0)")
	to.StringSliceVar(&f.join, "join", nil, "comma-separated gossip `addresses` or DNS names of the cluster's nodes; the list can include this node")
	to.DurationVar(&f.bootstrapAfter, "bootstrap-after", cluster.DefaultBootstrapAfter, "how long to try the nodes in --join before starting alone")
	to.BoolVar(&f.setAside, "set-aside", true, "move partitions and traffic away from a node that is much slower than the others. If any node has this off, no node is set aside")
	to.IntVar(&f.minMembers, "min-members", 1, "minimum number of reachable nodes, including this one, needed to make decisions. Above 1, each allowed request also waits to be replicated")
	to.StringVar(&f.whenLost, "when-lost", "open", "what a key gets after its leader and its replica both fail: open (full limits), half (half the limits) or closed (checks fail with an error). Applies until the lost counts would have expired, or until sluice usage accept")
	to.StringVar(&f.gossipKeyFile, "gossip-key-file", "", "`file` with gossip encryption keys of 16, 24 or 32 bytes, in base64, one per line. The first key encrypts, and every key can decrypt")
	to.StringVar((*string)(&f.gossipKeyMode), "gossip-key-mode", "", "step in turning gossip encryption on or off: accept (send plaintext, accept both), dial (send encrypted, accept both) or require (encrypted only, the default). Finish each step on all nodes before the next. Needs --gossip-key-file")
	to.StringVar(&f.dataDir, "data-dir", "", "`directory` for saving counts and leases, so that they survive a restart of all nodes. Each node needs its own directory. Needs --key-file (default memory only)")
	to.StringVar(&f.label, "label", "", "`label` of the cluster; nodes with different labels don't join each other")
}

// avoidTakenPorts sets the port of f.http, f.peer, f.gossip and f.admin to 0, which means any free port, where the default is
// taken, and logs a warning for each. So a second node can start on the same machine. Flags that the user has given stay as they
// are. It is only for nodes that join no other. flags must be the parsed flags that are bound to f. To test a port, it opens and
// closes it.
func (f *serveFlags) avoidTakenPorts(flags *pflag.FlagSet, log *slog.Logger) {
	for name, address := range map[string]*string{"http": &f.http, "peer": &f.peer, "gossip": &f.gossip, "admin": &f.admin} {
		if !flags.Changed(name) && errTaken(*address) != nil {
			log.Warn("the default port is in use, so a free port is used instead", "flag", "--"+name, "usual", *address)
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
		Healthcheck: f.healthcheck, Metrics: f.metrics, MaxCachedKeys: f.maxCachedKeys, MaxLeaseMemory: int64(f.maxLeaseMiB) << 20,
		MaxLeaseMemoryWithLookups: int64(f.leaseMiBWithLookups) << 20,
	}
	if f.maxLeaseMiB < 1 || f.maxLeaseMiB > maxLeaseMiB {
		return c, fmt.Errorf("--max-lease-mib: is %d, must be from 1 to %d", f.maxLeaseMiB, maxLeaseMiB)
	}
	if f.maxKeys < 1 || f.maxKeys > limiter.MaxKeys {
		return c, fmt.Errorf("--max-keys: is %d, must be from 1 to %d", f.maxKeys, limiter.MaxKeys)
	}
	if err := errors.Join(f.ports.check(), cli.CheckFiles([]cli.FlagFile{cli.TokenFile("http-token-file", f.httpTokenFile)})); err != nil {
		return c, err
	}
	switch {
	case f.dataDir != "" && f.keyFile == "":
		return c, errors.New("--data-dir: needs --key-file, because saved counts can only be read with the same cluster secret. Generate a secret with: openssl rand -hex 32")
	case f.keyFile != "":
		if c.Secret, err = server.ReadSecret(f.keyFile); err != nil {
			return c, fmt.Errorf("--key-file: %w", err)
		}
		if what := probableMistake(c.Secret); what != "" {
			log.Warn("the cluster secret probably contains a mistake, which is now part of the secret: only edit the file if you change it on all nodes at once",
				"file", f.keyFile, "contains", what)
		}
	case len(f.join) > 0:
		if open := f.beyondLoopback("peer", "gossip", "advertise", "grpc", "http", "admin"); open != "" {
			return c, fmt.Errorf("--join: needs --key-file, because %s is not on loopback. Give all nodes the same secret. Generate one with: openssl rand -hex 32", open)
		}
		log.Warn("without --key-file this cluster uses a well-known secret, which is only safe for development")
		c.Secret = []byte("sluice development secret")
	case f.beyondLoopback("peer", "gossip", "advertise") != "":
		log.Warn("without --key-file this node uses a random secret, so no other node can join it")
	}
	if f.traceEndpoint != "" || trace.Wanted() {
		c.Trace = &trace.Config{Endpoint: f.traceEndpoint}
	}
	if c.WhenFull, err = parseWhenFull(f.whenFull); err != nil {
		return c, err
	}
	if c.WhenFull == limiter.Displace && f.maxKeys < keysToDisplace {
		f.warnInStatus(log, "the key table is too small for --when-full=displace, so new keys may be denied: raise --max-keys",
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
		MinMembers: f.minMembers, Label: f.label, Version: f.version, DataDir: f.dataDir, GossipKeyMode: f.gossipKeyMode,
		NeverSetAside: !f.setAside, Zone: f.zone,
	}
	if c.Name == "" {
		var err error
		if c.Name, err = f.defaultName(); err != nil {
			return nil, err
		}
	}
	if err := cli.OneOf("when-lost", f.whenLost, "open", "half", "closed"); err != nil {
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
const keysToDisplace = 100_000

// parseWhenFull returns the value of --when-full, or an error that names the flag.
func parseWhenFull(s string) (limiter.WhenFull, error) {
	values := map[string]limiter.WhenFull{"open": limiter.Open, "displace": limiter.Displace, "closed": limiter.Closed}
	return values[s], cli.OneOf("when-full", s, "open", "displace", "closed")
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
		return fmt.Errorf("in-flight requests were cut off because the shutdown took longer than %v: %w", shutdownTimeout, err)
	}
	return fmt.Errorf("the shutdown was not clean: %w", err)
}
