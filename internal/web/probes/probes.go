// Package probes serves the health checks and the metrics page: /livez, /readyz, /healthcheck and
// /metrics.
package probes

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/secure/securehttp"
	"github.com/overten/sluice/internal/web/routes"
)

// The paths of the health checks. They reveal nothing of value, so they need no certificate or token.
const (
	Live  = "/livez"
	Ready = "/readyz"
	// Healthcheck is Ready with the path and the answers of envoyproxy/ratelimit, so that probes written for it go on working.
	Healthcheck = "/healthcheck"
)

// Metrics is the path that Prometheus scrapes.
const Metrics = "/metrics"

// IsCheck reports whether path is that of a health check.
func IsCheck(path string) bool { return path == Live || path == Ready || path == Healthcheck }

// Pages are the health checks and the metrics of one port.
type Pages struct {
	Metrics  http.Handler  // nil: there is no /metrics
	NotReady func() string // returns why the process is not ready, or ""; nil: it is always ready

	Guard  *secure.Guard      // the port's; nil accepts everyone
	Refuse securehttp.Refusal // responds to the callers that may not read the metrics
}

// Handle adds the pages to mux.
func (p Pages) Handle(mux *routes.Mux) {
	if p.Metrics != nil {
		mux.Handle("GET "+Metrics, securehttp.HideFromWebPages(p.Metrics, p.Guard, p.Refuse))
	}
	HandleChecks(mux, forAnyRequest(p.NotReady))
}

// HandleChecks adds only the health checks to mux, for a port whose readiness depends on who asks.
func HandleChecks(mux *routes.Mux, notReady func(*http.Request) string) {
	mux.HandleFunc("GET "+Live, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok\n") })
	mux.Handle("GET "+Ready, readiness(notReady, "ok\n", http.StatusServiceUnavailable))
	mux.Handle("GET "+Healthcheck, healthcheck(notReady))
}

func forAnyRequest(notReady func() string) func(*http.Request) string {
	if notReady == nil {
		return func(*http.Request) string { return "" }
	}
	return func(*http.Request) string { return notReady() }
}

// HealthcheckPage returns the page of Healthcheck. unhealthy returns why it fails, "" if it does not.
func HealthcheckPage(unhealthy func() string) http.Handler {
	return healthcheck(forAnyRequest(unhealthy))
}

func healthcheck(unhealthy func(*http.Request) string) http.Handler {
	return readiness(unhealthy, "OK", http.StatusInternalServerError)
}

// readiness returns a page that answers with the text ok if the process is ready, and else with the status failed and the reason.
func readiness(notReady func(*http.Request) string, ok string, failed int) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		if why := notReady(r); why != "" {
			http.Error(w, why, failed)
			return
		}
		_, _ = io.WriteString(w, ok)
	})
}

// Serve serves the pages on lis until ctx ends, and closes lis. The error is nil if ctx ended.
func (p Pages) Serve(ctx context.Context, lis net.Listener, log *slog.Logger) error {
	mux := new(routes.Mux)
	p.Handle(mux)
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "not found. This port serves "+Live+", "+Ready+" and /metrics", http.StatusNotFound)
	})
	return p.serve(ctx, lis, mux, log)
}

// ServePage is [Pages.Serve] for a port that has one page, at path, and shows it to everybody.
func ServePage(ctx context.Context, lis net.Listener, path string, page http.Handler, log *slog.Logger) error {
	mux := new(routes.Mux)
	mux.Handle("GET "+path, page)
	return Pages{}.serve(ctx, lis, mux, log)
}

// serve serves mux on lis until ctx ends, and then closes lis and all connections.
func (p Pages) serve(ctx context.Context, lis net.Listener, mux *routes.Mux, log *slog.Logger) error {
	server := &http.Server{
		Handler: mux, MaxHeaderBytes: 16 << 10, ReadTimeout: 10 * time.Second, WriteTimeout: time.Minute, IdleTimeout: 5 * time.Minute,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug), // these are mistakes of clients
	}
	securehttp.Protect(server, p.Guard, p.Refuse, Live, Ready, Healthcheck)
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	return securehttp.Serve(server, p.Guard, lis)
}
