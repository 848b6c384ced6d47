package admin

import (
	"context"
	"net/http"
	"net/http/pprof"
	"strings"
	"time"

	"github.com/overten/sluice/internal/web/probes"
	"github.com/overten/sluice/proto/autherror"
	"github.com/overten/sluice/server/internal/statusz"
)

// splitGRPC returns a handler that passes gRPC requests to the gRPC server and all others to pages. The context of a page
// ends when the server shuts down.
func (s *Server) splitGRPC(pages http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isRPC(r) {
			s.grpc.ServeHTTP(w, withRequest(r))
			return
		}
		// Without this a profile, which may last minutes by its query, would delay the shutdown.
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(s.draining, cancel)()
		pages.ServeHTTP(w, r.WithContext(ctx))
	})
}

func isRPC(r *http.Request) bool {
	return r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
}

// limitBodyTime sets a deadline of bodyTime for reading the request's body. net/http reads the rest of a body even if no
// handler does, so a client that stalls would otherwise keep its connection open.
//
// Requests without a body have no deadline, as it would end the request when it passes. gRPC requests have none either,
// as their streams last longer.
func limitBodyTime(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Body != http.NoBody && !isRPC(r) {
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTime)) // never fails: w is the server's
		}
		next.ServeHTTP(w, r)
	})
}

// pages returns the handler of all requests that are not gRPC. These are the probes, the metrics, the status page and the
// profiles. g wraps the status page. s.service must be set. The handler authenticates nobody: the caller adds that.
func (s *Server) pages(c *Config, g guard) http.Handler {
	mux := &s.mux
	probes.Pages{Metrics: c.Metrics, NotReady: c.NotReady, Guard: c.Guard, Refuse: autherror.Write}.Handle(mux)
	mux.Handle(statusz.Path, g.page(statusz.New(guarded{s.service, g}, c.Page, c.Log)))
	mux.Handle("GET /{$}", http.RedirectHandler(statusz.Path, http.StatusFound))
	for pattern, profile := range map[string]http.HandlerFunc{
		"GET /debug/pprof/":        untilRevoked(pprof.Index),
		"GET /debug/pprof/cmdline": pprof.Cmdline,
		"GET /debug/pprof/profile": untilRevoked(pprof.Profile),
		"GET /debug/pprof/symbol":  pprof.Symbol,
		"POST /debug/pprof/symbol": pprof.Symbol,
		"GET /debug/pprof/trace":   untilRevoked(pprof.Trace),
	} {
		mux.Handle(pattern, rejectCrossSite(profile))
	}
	return http.NewCrossOriginProtection().Handler(mux) // rejects a POST that a page on another site has sent
}
