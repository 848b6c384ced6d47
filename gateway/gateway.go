package gateway

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/client/admit/reply"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/budget"
	"github.com/overten/sluice/gateway/internal/upstream"
	"github.com/overten/sluice/gateway/metrics"
	"github.com/overten/sluice/internal/logging/logwriter"
	"github.com/overten/sluice/internal/logging/throttle"
	"github.com/overten/sluice/internal/socket/address"
)

// A Limiter decides about requests and runs. *client.Client is one; it must have been made with [Config.ClientOptions],
// because the Gateway adds no deadline of its own.
type Limiter = admit.GroupLimiter

// A Gateway is an http.Handler that limits requests and proxies them to its
// upstream. Serve it with [Gateway.Serve].
type Gateway struct {
	// DrainTimeout is how long requests under way may take after the context of Serve has ended. Set it before Serve.
	DrainTimeout time.Duration
	// TLS is the configuration for connections of clients, over HTTP/1.1 and HTTP/2. If it is nil, Serve speaks plain
	// text, which may be HTTP/2 too. Set it before Serve.
	TLS *tls.Config
	// HandshakeFailed is called, if it is not nil, for each client whose TLS handshake fails, with the client's address
	// and the error. It may be called from several goroutines at a time. Set it before Serve.
	HandshakeFailed func(client, reason string)

	rules     atomic.Pointer[rules] // for new requests; each request keeps the rules that it began with
	reloading sync.Mutex            // held while the configuration file is read and applied
	upstream  *url.URL
	limiter   Limiter
	lookups   *lookup.Cache
	log       *slog.Logger
	transport *upstream.Transport
	buffers   bufferPool

	accessLog    *logwriter.Writer // nil: there is none
	droppedLines atomic.Int64      // of accessLog

	metrics       *metrics.Gateway
	ending        atomic.Bool  // Serve is stopping
	upstreamFails atomic.Bool  // the last forwarded request may not have reached it
	clients       atomic.Int64 // open connections, except upgraded ones

	warnings      throttle.Set // by message
	suspensions   throttle.Set // by organization: see shareSuspension
	warnedAddress throttle.Throttle

	connectionMemory *budget.Budget
	inspectors       inspectors
	shutdowns        reply.Shutdowns

	// Each request read-locks serving until its lease is settled. Serve locks it to wait for all requests.
	serving sync.RWMutex
}

// New returns a gateway in front of the upstream at target, an http or https URL. If the URL has
// a path, it is put in front of the path of each request. The error names the fields that are wrong.
// A nil logger means slog.Default; the gateway logs no API key. The lists and maps of cfg must not
// change afterwards.
//
// If the policy has a key_lookup, the gateway runs goroutines until Serve returns.
func New(cfg config.Config, target *url.URL, limiter Limiter, logger *slog.Logger) (*Gateway, error) {
	if err := CheckUpstream(target); err != nil {
		return nil, fmt.Errorf("gateway: upstream: %w", err)
	}
	if limiter == nil {
		return nil, errors.New("gateway: the limiter is missing")
	}
	if logger == nil {
		logger = slog.Default()
	}
	g := &Gateway{
		DrainTimeout: DefaultDrainTimeout,
		upstream:     target, limiter: limiter, log: logger,
		lookups: lookup.New(lookup.Config{Log: logger, MaxKeys: cfg.MaxCachedKeys}),
		metrics: metrics.NewGateway(),
	}
	g.inspectors = g.newInspectors()
	g.connectionMemory = g.newBudget(metrics.Connections, "the memory limit for idle and rejected connections was reached, "+
		"so the oldest connections are being closed")
	rules, err := newRules(cfg, &rules{})
	if err != nil {
		return nil, err
	}
	if err := lookup.CheckFiles(cfg.Policy); err != nil {
		return nil, fmt.Errorf("gateway: policy: %w", err)
	}
	if g.transport, err = upstream.New(target, cfg.UpstreamProxy, logger); err != nil {
		return nil, fmt.Errorf("gateway: upstream_proxy: %w", err)
	}
	g.setRules(rules)
	g.warnOfMistakes(&rules.Config)
	g.warnOfDoubledVersion(cfg.Routes)
	return g, nil
}

// Metrics returns the gateway's counts.
func (g *Gateway) Metrics() *metrics.Gateway { return g.metrics }

// setRules makes r the rules for new requests.
func (g *Gateway) setRules(r *rules) {
	r.defaultHost = r.DefaultHost(g.upstream)
	g.lookups.SetPolicy(r.Policy) // first, as a request with the new rules may need the cache
	g.rules.Store(r)
	g.setMemory(r.Memory)
	g.metrics.SetLimitingOff(r.LimitingOff)
	g.metrics.SetPolicy(r.Policy.Fingerprint())
}

// warnOfMistakes logs a warning for each of c.Mistakes.
func (g *Gateway) warnOfMistakes(c *config.Config) {
	for _, m := range append(c.Unusable(), c.Mistakes()...) {
		g.log.Warn(m.Text, m.Details...)
	}
}

// CheckUpstream returns an error if u, which may be nil, cannot be the URL of an upstream. The error has no password of u.
func CheckUpstream(u *url.URL) error {
	switch {
	case u == nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return errors.New("must be a URL such as http://127.0.0.1:9000")
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		plain := url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}
		return fmt.Errorf("the URL must not contain a user, a query or a fragment: use %s", &plain)
	case u.Port() == "":
		return address.Host(u.Hostname())
	}
	_, _, err := address.Dial(u.Host, "9000")
	return err
}

// ServeHTTP limits a request, and forwards it to the upstream if it may pass. It blocks until the response is written and the
// request's lease is given up. It panics with http.ErrAbortHandler if the client has gone or the response breaks off.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.serving.RLock()
	defer g.serving.RUnlock()
	beginRequest(r)
	claim := claimRequest(w, r)
	defer claim.end()
	if r.TLS != nil && headerBytes(r) > maxHeaderBytes {
		g.refuseUnread(w, r, errHeadersTooLarge)
	} else {
		x := newExchange(g, w, r, &claim)
		x.serve(x.identify)
		x.out.finish()
	}
	if !grpcreply.HasStatus(w.Header()) { // that has no body for a client to hold up
		claim.flush()
	}
}

// LeaseHeader is the request header that has the id of a run's lease, for the upstream. A worker there may renew
// and release the lease. The gateway removes the header from the requests and responses of clients.
const LeaseHeader = "X-RateLimit-Lease"
