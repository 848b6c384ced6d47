package servecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/metrics"
	"github.com/overten/sluice/internal/exporter"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/internal/web/probes"
	"github.com/overten/sluice/proto/autherror"
)

// A gatewayRun has what a gateway needs to run, after its flags and files were read.
type gatewayRun struct {
	config       config.Config
	upstream     *url.URL
	options      []client.Option     // of the client that asks the nodes
	credentials  *secure.Credentials // certificates of that client; nil: it speaks plain text
	tokenFile    string              // of that client; "": none
	log          *slog.Logger
	drainTimeout time.Duration
	accessLog    string // its path, or - for stdout; "": none
	stdout       io.Writer
	version      string // of the program, for the metrics on the admin port

	readiness gateway.Readiness

	clients *secure.Limited // the port for the API's clients
	admin   string          // the address for operators; "": none
	guard   *secure.Guard   // of the clients' port; nil in the demo: the port speaks plain text
	watched []*secure.Guard // of the ports that are open
	// background has functions that run in goroutines of their own while the gateway serves. Their context ends after
	// the last request, and each must return then.
	background []func(context.Context, *gateway.Gateway)
}

// openPorts opens the ports for clients and operators, reads their certificates and tokens, and stores the results in run.
// run.upstream must be set: openPorts refuses an upstream that is the gateway's own address. No port is left open after an error.
// run.log must be set too. Nothing is served yet: the caller must call run.serve, which also closes the ports.
func (f *gatewayFlags) openPorts(run *gatewayRun) (err error) {
	err = errors.Join(
		cli.CheckPort("listen-", "", f.clientPort),
		cli.CheckPort("admin-", "admin-allow", f.adminPort, cli.TokenFile("admin-token-file", f.adminPort.TokenFile)),
	)
	if err != nil {
		return err
	}
	f.clientPort.Name, f.clientPort.Public = "listen", true
	f.adminPort.Name, f.adminPort.Probed = "admin", true
	if run.guard, err = secure.Open(f.clientPort, run.log, "h2", "http/1.1"); err != nil {
		return err
	}
	adminGuard, err := secure.Open(f.adminPort, run.log, "h2", "http/1.1")
	if err != nil {
		return err
	}
	lis, err := net.Listen("tcp", f.listen)
	if err != nil {
		return cli.ForFlag("listen", address.ExplainListen(err))
	}
	if sameAddress(run.upstream, lis.Addr()) {
		lis.Close()
		return fmt.Errorf("--upstream: %s is this gateway's own address, so requests would loop: "+
			"set --upstream to your API's address, or change --listen", run.upstream.Redacted())
	}
	run.clients = run.guard.Listen(lis, f.maxConnections)
	run.follow(run.guard)
	if f.admin == "" {
		return nil
	}
	admin, err := net.Listen("tcp", f.admin)
	if err != nil {
		lis.Close()
		return cli.ForFlag("admin", address.ExplainListen(err))
	}
	run.admin = admin.Addr().String()
	run.follow(adminGuard)
	run.background = append(run.background, func(ctx context.Context, gw *gateway.Gateway) {
		run.serveOperators(ctx, gw, adminGuard.Listen(admin, maxOperators), adminGuard)
	})
	return nil
}

// sameAddress reports whether u leads to listener on this machine. It knows no host name but localhost, so it can
// miss other names of this machine. u must name its port: the default port of its scheme does not count.
func sameAddress(u *url.URL, listener net.Addr) bool {
	own, ok := listener.(*net.TCPAddr)
	if !ok || u.Port() != strconv.Itoa(own.Port) {
		return false
	}
	if u.Hostname() == "localhost" {
		return own.IP.IsLoopback() || own.IP.IsUnspecified()
	}
	ip := net.ParseIP(u.Hostname())
	return ip != nil && (ip.Equal(own.IP) || own.IP.IsUnspecified() && ip.IsLoopback())
}

// maxOperators is how many connections the port for operators takes at a time.
const maxOperators = 256

// follow adds a task to run that reads the files of g again when they change.
func (run *gatewayRun) follow(g *secure.Guard) {
	run.watched = append(run.watched, g)
	run.background = append(run.background, func(ctx context.Context, _ *gateway.Gateway) { g.Watch(ctx) })
}

// credentialConditions returns the state of every credential file that the gateway follows.
func (run *gatewayRun) credentialConditions(gw *gateway.Gateway) []secure.Condition {
	limiter := run.credentials.Condition("limiter")
	limiter.Faults = append(limiter.Faults, secure.Dialer{TokenFile: run.tokenFile}.Inspect(limiter.Name).Faults...)
	all := append(gw.LookupFiles(), limiter)
	for _, g := range run.watched {
		all = append(all, g.Condition())
	}
	return all
}

// serveOperators serves health, readiness and metrics of gw on lis until ctx ends. It blocks meanwhile. lis must come from
// g.Listen. If the port fails, that is logged and the gateway keeps serving its clients. run.clients and run.guard must be set.
func (run *gatewayRun) serveOperators(ctx context.Context, gw *gateway.Gateway, lis net.Listener, g *secure.Guard) {
	gw.Metrics().SetReader(func() metrics.Readings {
		return metrics.Readings{
			Connections: run.clients.Open(), Lookups: gw.LookupStatus(),
			Credentials: exporter.ReadCredentials(run.credentialConditions(gw), run.guard, g),
		}
	})
	if g.Authenticated() {
		g.WarnIfUnencrypted("admin", lis.Addr())
	}
	notReady := func() string { return run.readiness.NotReady(gw) }
	pages := probes.Pages{Metrics: gw.Metrics().Handler(run.version), NotReady: notReady, Guard: g, Refuse: autherror.Write}
	if err := pages.Serve(ctx, lis, run.log); err != nil {
		run.log.Error("the admin port stopped serving", "error", err)
	}
}

// serve runs the gateway until ctx ends, and lets requests under way finish for drainTimeout. It returns an error if
// the gateway cannot start or requests were cut off. run.clients must be open; serve closes it. serve blocks. It makes and closes
// the client of the limiter, and starts run.background and waits for its end.
func (run *gatewayRun) serve(ctx context.Context) error {
	reporter := &gateway.Reporter{Name: gatewayName(run.clients.Addr())}
	run.readiness.UsesTLS = run.credentials != nil
	own := []client.Option{client.WithLogger(run.log), reporter.ClientOption(), run.readiness.ClientOption()}
	limiter, err := client.New(run.config.Limiter, slices.Concat(run.options, run.config.ClientOptions(), own)...)
	if err != nil {
		run.clients.Close()
		return err
	}
	defer limiter.Close()
	run.config.MaxCachedKeys = gatewayCacheKeys(memoryLimits())
	gw, err := gateway.New(run.config, run.upstream, limiter, run.log)
	if err != nil {
		run.clients.Close()
		return err
	}
	if run.accessLog != "" {
		closeLog, err := gw.OpenAccessLog(run.accessLog, run.stdout)
		if err != nil {
			run.clients.Close()
			return fmt.Errorf("--access-log: %w: use a file in a writable directory, a pipe that has a reader, or - for standard output", err)
		}
		defer closeLog()
	}
	defer captureStandardLog(gw)()
	gw.DrainTimeout = run.drainTimeout
	if run.guard != nil {
		gw.TLS, gw.HandshakeFailed = run.guard.TLS(), run.guard.ReportHandshake
	}
	served, stop := context.WithCancel(context.WithoutCancel(ctx))
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer stop()
	for _, do := range run.background {
		tasks.Go(func() { do(served, gw) })
	}
	run.logReady()
	tasks.Go(func() { run.readiness.Run(served, limiter, &run.config, run.log) })
	tasks.Go(func() { reporter.Run(served, gw) })
	tasks.Go(func() { reporter.ComparePolicies(served, gw) })
	tasks.Go(func() {
		reporter.RunCredentials(served, func() []secure.Condition { return run.credentialConditions(gw) })
	})
	stopping := make(chan time.Time, 1)
	defer context.AfterFunc(ctx, func() { stopping <- time.Now() })()
	err = gw.Serve(ctx, run.clients)
	if ctx.Err() != nil {
		finishSettlements(served, limiter, (<-stopping).Add(run.drainTimeout))
	}
	if err != nil {
		return err
	}
	run.log.Info("stopped")
	return nil
}

// gatewayName returns what sluice status calls the gateway that listens at addr. It has the host
// name, because many gateways listen at the same address, such as 0.0.0.0:8080.
func gatewayName(addr net.Addr) string {
	host, err := os.Hostname()
	if _, port, splitErr := net.SplitHostPort(addr.String()); err == nil && splitErr == nil {
		return host + ":" + port
	}
	return addr.String()
}

// logReady logs that the gateway is ready, and its main settings.
func (run *gatewayRun) logReady() {
	settings := []any{"listen", run.clients.Addr().String(), "admin", run.admin, "upstream", run.upstream.Redacted(), "limiter", run.config.Limiter}
	if run.config.Policy.KeyLookup() != nil {
		settings = append(settings, "max_cached_keys", run.config.MaxCachedKeys)
	}
	run.log.Info("ready", settings...)
}

// minSettleTime is how long pending settlements are retried even if requests have used up the drain timeout.
const minSettleTime = 3 * time.Second

// finishSettlements closes limiter, whose pending settlements may take the rest of the drain timeout, which ends at drained.
func finishSettlements(ctx context.Context, limiter *client.Client, drained time.Time) {
	ctx, cancel := context.WithTimeout(ctx, max(time.Until(drained), minSettleTime))
	defer cancel()
	_ = limiter.Shutdown(ctx) // the client logs what stays unsettled
}

// captureStandardLog sends what the standard logger of package log gets to gw. That holds for the whole process. The caller must
// call restore, which restores the logger's earlier output and flags.
func captureStandardLog(gw *gateway.Gateway) (restore func()) {
	writer, flags := log.Writer(), log.Flags()
	log.SetOutput(gw.StandardLog())
	log.SetFlags(0)
	return func() {
		log.SetOutput(writer)
		log.SetFlags(flags)
	}
}
