package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/internal/address"
	"github.com/overten/sluice/internal/throttle"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/metrics"
)

// A Limiter decides about requests and runs. *client.Client is one; it must have been made with the Config's Fail and
// Timeout, because the Gateway adds no deadline of its own.
type Limiter interface {
	Check(context.Context, client.CheckRequest) (client.Decision, error)
	Acquire(context.Context, client.AcquireRequest) (client.Grant, error)
	CheckAll(context.Context, ...client.CheckRequest) (client.AllDecision, error)
	AcquireAll(context.Context, ...client.AcquireRequest) (client.AllGrant, error)
}

// knownKeys is for how many keys the gateway remembers the last numbers for the headers, in some megabytes.
const knownKeys = 50_000

// A Gateway is an http.Handler that limits requests and proxies them to its
// upstream. Serve it with [Gateway.Serve].
type Gateway struct {
	// DrainTimeout is how long requests under way may take after the context of Serve has ended. Set it before Serve.
	DrainTimeout time.Duration
	// TLS is the configuration for connections of clients, over HTTP/1.1 and HTTP/2. If it is nil, Serve speaks plain
	// text. Set it before Serve.
	TLS *tls.Config
	// HandshakeFailed is called, if it is not nil, for each client whose TLS handshake fails, with the client's address
	// and the error. It may be called from several goroutines at a time. Set it before Serve.
	HandshakeFailed func(client, reason string)

	rules     atomic.Pointer[rules] // for new requests; each request keeps the rules that it began with
	upstream  *url.URL
	limiter   Limiter
	log       *slog.Logger
	known     *httplimit.LastKnown
	transport *http.Transport
	buffers   bufferPool

	metrics  *metrics.Gateway
	warnings *repeated
	ending   atomic.Bool  // Serve is stopping
	clients  atomic.Int64 // open connections, except upgraded ones

	warnedAddress, warnedPolicy throttle.Throttle

	pending       pendingPrompts
	withoutUsage  sync.Map     // has the names of the models for which the upstream refuses stream_options
	modelsRefused atomic.Int64 // how often one was added

	// Each request read-locks serving until its lease is settled. Serve locks it to wait for all requests.
	serving sync.RWMutex
}

// New returns a gateway in front of upstream, an http or https URL. If the URL has a path, it is put in front of the
// path of each request. The error names the fields that are wrong. A nil logger means slog.Default; the gateway logs
// no API key.
func New(cfg Config, upstream *url.URL, limiter Limiter, logger *slog.Logger) (*Gateway, error) {
	rules, err := newRules(cfg, nil)
	if err != nil {
		return nil, err
	}
	if err := validUpstream(upstream); err != nil {
		return nil, err
	}
	if limiter == nil {
		return nil, errors.New("gateway: the limiter is missing")
	}
	if logger == nil {
		logger = slog.Default()
	}
	known, err := httplimit.NewLastKnown(knownKeys)
	if err != nil {
		return nil, err
	}
	g := &Gateway{
		DrainTimeout: DefaultDrainTimeout,
		upstream:     upstream, limiter: limiter, log: logger, known: known,
		transport: newTransport(upstream.Scheme),
		metrics:   metrics.NewGateway(), warnings: newRepeated(logger),
		pending: pendingPrompts{bytes: map[string]int{}},
	}
	g.rules.Store(rules)
	g.metrics.SetPolicy(cfg.Policy.Fingerprint())
	g.warnOfMistakes(&rules.Config)
	return g, nil
}

// warnOfMistakes logs a warning for each of c.Mistakes.
func (g *Gateway) warnOfMistakes(c *Config) {
	for _, m := range c.Mistakes() {
		g.log.Warn(m.Text, m.Details...)
	}
}

// validUpstream returns an error if u cannot be the URL of an upstream.
func validUpstream(u *url.URL) error {
	switch {
	case u == nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return errors.New("gateway: upstream must be a URL such as http://127.0.0.1:9000")
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return errors.New("gateway: upstream must have no user, query or fragment")
	}
	err := address.Host(u.Hostname())
	if u.Port() != "" {
		_, _, err = address.Dial(u.Host, "9000")
	}
	if err != nil {
		return fmt.Errorf("gateway: upstream: %w", err)
	}
	return nil
}

// ServeHTTP limits a request, and forwards it to the upstream if it may pass.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.serving.RLock()
	defer g.serving.RUnlock()
	beginRequest(r)
	rules := g.rules.Load()
	if id := r.Header.Get(contract.HeaderRequestID); rules.keys.inID(id) || id != "" && reveals(id, rules.keys.of(r.Header)) {
		r.Header.Del(contract.HeaderRequestID)
	}
	r = httplimit.EnsureRequestID(w, r)
	x := &exchange{
		gateway: g,
		rules:   rules,
		route:   defaultRoute,
		request: r,
		id:      client.RequestID(r.Context()),
		begun:   time.Now(),
	}
	x.out = &response{ResponseWriter: w, requestID: x.id, cors: x.rules.CORS, origin: r.Header.Get("Origin")}
	x.out.last, x.out.http10 = g.ending.Load() && r.Header.Get("Upgrade") == "", !r.ProtoAtLeast(1, 1)
	defer x.end()
	x.serve()
}
