package httpauth

import (
	"context"
	_ "embed"
	"hash/maphash"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/internal/logging/throttle"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/secure/securehttp"
	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/internal/web/probes"
	"github.com/overten/sluice/internal/web/routes"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/internal/admission/turns"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/answer"
	"github.com/overten/sluice/server/internal/port/api"
	"github.com/overten/sluice/server/internal/port/httpauth/deadline"
	"github.com/overten/sluice/server/metrics"
)

// Limits of what one caller can make the node keep in memory, and for how long.
const (
	maxHeader  = 16 << 10    // bytes of a request's header
	maxBody    = 1 << 20     // bytes of a JSON request
	decideTime = time.Second // for the limiter's answer

	headerTimeout = 5 * time.Second
)

// Config is the configuration of a Server. Decider and Log are required.
type Config struct {
	Decider *decide.Service
	Log     *slog.Logger
	// Tokens has the tokens of which every request needs one, except for health checks. nil: no token
	// is needed, and no caller of /v1/auth may set a tier or a cost.
	Tokens *secure.Guard
	// Fields adds the headers RateLimit and RateLimit-Policy of the IETF draft to the usual X-RateLimit headers.
	Fields bool
	// NotReady returns why the node is not ready for requests, "" if it is. nil: always ready.
	NotReady func() string
	// SetAside reports whether a readiness check should fail although the node is ready, so that its
	// sender prefers other nodes. nil: never.
	SetAside func(check *http.Request) bool
	// Guard checks the callers' certificates, and reports rejected callers. nil: no certificate is needed.
	Guard *secure.Guard
}

// A Server serves gateways over HTTP on one port. Its methods are safe for concurrent use.
type Server struct {
	Config
	headers        answer.Headers
	http           *http.Server
	mux            routes.Mux
	badWaits       throttle.Throttle
	badUnits       throttle.Throttle
	strangeQueries throttle.Throttle
	lastQuery      atomic.Pointer[parsedQuery]
	date           dateCache
	flows          flows
}

//go:embed openapi.yaml
var openAPI []byte

// NewServer returns a Server. It accepts connections once you call [Server.Serve]. End it with [Server.Shutdown].
func NewServer(c Config) *Server {
	s := &Server{Config: c, headers: answer.Headers{Service: c.Decider, Fields: c.Fields}}
	s.flows.seed = maphash.MakeSeed()
	s.http = &http.Server{
		Handler: s.requireToken(s.pages()), MaxHeaderBytes: maxHeader,
		// Gateways pass on their clients' headers, and may fail open after an error. So only the size is limited.
		MaxHeaderValueCount: maxHeader,
		ReadHeaderTimeout:   headerTimeout, ReadTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute,
		WriteTimeout: 20 * time.Second,                                    // counts from the header, so it includes the wait for the body
		ErrorLog:     slog.NewLogLogger(c.Log.Handler(), slog.LevelDebug), // these are mistakes of callers
	}
	securehttp.Protect(s.http, c.Guard, s.refuseCertificate, probes.Live, probes.Ready, probes.Healthcheck)
	s.http.Handler = httpbody.Handler(s.wrap(s.http.Handler))
	addSheddingConns(s.http)
	return s
}

// Handler returns the handler of all requests.
func (s *Server) Handler() http.Handler { return s.http.Handler }

// Patterns returns the routes that the port serves, in the form of [http.ServeMux].
func (s *Server) Patterns() []string { return s.mux.Patterns }

// pages returns the handler of all paths, without authentication. The caller must put Server.wrap around it, which /v1/auth
// needs.
func (s *Server) pages() http.Handler {
	mux := &s.mux
	mux.HandleFunc("GET /v1/auth", s.auth)
	mux.HandleFunc("POST /v1/auth", s.auth)
	mux.HandleFunc("GET /v1/idempotent-auth", s.auth)
	mux.HandleFunc("POST /v1/idempotent-auth", s.auth)
	mux.HandleFunc("DELETE /v1/leases/{id}", s.endLease)
	mux.HandleFunc("POST /v1/check", asJSON(s, metrics.Check, s.check))
	mux.HandleFunc("POST /v1/check/batch", asJSON(s, metrics.CheckBatch, withoutHeaders(api.CheckBatch)))
	mux.HandleFunc("POST /v1/check/all", asJSON(s, metrics.CheckAll, checkAll))
	mux.HandleFunc("POST /v1/acquire", asJSON(s, metrics.Acquire, s.acquire))
	mux.HandleFunc("POST /v1/acquire/all", asJSON(s, metrics.AcquireAll, acquireAll))
	mux.HandleFunc("POST /v1/renew", asJSON(s, metrics.Renew, withoutHeaders(api.Renew)))
	mux.HandleFunc("POST /v1/release", asJSON(s, metrics.Release, withoutHeaders(api.Release)))
	mux.HandleFunc("POST /v1/usage", s.usage)
	mux.HandleFunc("GET /v1/openapi.yaml", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/yaml")
		_, _ = w.Write(openAPI)
	})
	probes.HandleChecks(mux, s.whyCheckFails)
	mux.HandleFunc("/", notFound(mux))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Nearly all requests are these, and mux takes a while to find their handler. With RawPath the path may be another one, as /v1%2Fauth is.
		if isAuthPath(r.URL.Path) && r.URL.RawPath == "" && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
			s.auth(w, r)
			return
		}
		if extendsAuthPath(r.URL.Path) {
			contract.WriteError(w, contract.Error{Code: contract.NotFound})
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// whyCheckFails returns why a readiness check fails, or "" if it passes.
func (s *Server) whyCheckFails(check *http.Request) (why string) {
	if s.NotReady != nil {
		why = s.NotReady()
	}
	if why == "" && s.SetAside != nil && s.SetAside(check) {
		return "set aside: this node was much slower than the others. It still responds to calls, but prefer another node"
	}
	return why
}

// notFound answers requests that no other pattern of mux matches. If only the method is wrong, the answer lists the
// methods that the path supports. Its status is 404 even then, as the API contract has no code for 405.
func notFound(mux *routes.Mux) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		e := contract.Error{Code: contract.NotFound}
		var methods []string
		for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodDelete} {
			if _, pattern := mux.Handler(&http.Request{Method: method, URL: r.URL, Host: r.Host}); pattern != "/" {
				methods = append(methods, method)
			}
		}
		if len(methods) > 0 {
			w.Header().Set("Allow", strings.Join(methods, ", "))
			e.Message = "This path takes " + strings.Join(methods, " or ") + " only."
		}
		contract.WriteError(w, e)
	}
}

// Serve accepts connections on lis until Shutdown is called, and then returns nil. It closes lis.
func (s *Server) Serve(lis net.Listener) error {
	perTurn := turns.WithoutHandshakes
	if s.Guard != nil && s.Guard.Encrypted() {
		perTurn = turns.WithHandshakes
	}
	lis = turns.NewPacedScheduler(s.Decider.Admission.Yield).PaceAcceptsBy(lis, perTurn)
	lis = securehttp.Listen(s.http, s.Guard, httpbody.Listen(deadline.Listen(lis)))
	return securehttp.Serve(s.http, nil, sheddingListener{lis, s})
}

// Shutdown stops accepting requests, and blocks until those under way are answered. If ctx ends first, Shutdown closes
// their connections and returns the error of ctx.
func (s *Server) Shutdown(ctx context.Context) error {
	err := s.http.Shutdown(ctx)
	if err != nil {
		_ = s.http.Close()
	}
	return err
}
