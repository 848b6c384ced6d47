package securehttp

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"

	"github.com/overten/sluice/internal/secure"
)

var (
	errOtherMachine = fmt.Errorf("%w: this admin port has no credentials, so other machines get only probes and metrics: "+
		"call it from the node's own machine or container, or start the node with --admin-token-file and send that token", secure.ErrForbidden)
	errForeignHost = fmt.Errorf("%w: the Host header doesn't name this machine, so the request may come from a web page: "+
		"use an IP address or localhost in the URL", secure.ErrForbidden)
)

// KeepLocal makes s serve only this machine, unless g has credentials. The paths in open are served to
// everyone. g may be nil. s.Handler must be set.
func KeepLocal(s *http.Server, g *secure.Guard, refuse Refusal, open ...string) {
	if g != nil && g.Authenticated() {
		return
	}
	next := s.Handler
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case slices.Contains(open, r.URL.Path):
			next.ServeHTTP(w, r)
		case !secure.OnThisMachine(r.RemoteAddr, localAddress(r)):
			refuse.reject(w, r, g, secure.OtherMachine, errOtherMachine)
		case mayBeWebPage(r, g):
			refuse.reject(w, r, g, secure.ForeignHost, errForeignHost)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// HideFromWebPages protects a page that needs no credentials, and that Prometheus may request under
// any DNS name. It checks the Host header only on loopback: a port that listens elsewhere shows the
// page to the whole network anyway. g may be nil.
func HideFromWebPages(page http.Handler, g *secure.Guard, refuse Refusal) http.Handler {
	if g != nil && g.Authenticated() {
		return page
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if secure.IsLoopback(localAddress(r)) && mayBeWebPage(r, g) {
			refuse.reject(w, r, g, secure.ForeignHost, errForeignHost)
			return
		}
		page.ServeHTTP(w, r)
	})
}

// mayBeWebPage reports whether a page from another site could have sent r and read the response.
// Browsers speak HTTP/2 only over TLS, so a command can use any name of this machine.
func mayBeWebPage(r *http.Request, g *secure.Guard) bool {
	return (r.ProtoMajor == 1 || r.TLS != nil) && !g.IsOwnHost(r.Host)
}

func localAddress(r *http.Request) string {
	if at, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		return at.String()
	}
	return ""
}

// reject counts and logs a rejection, and responds with it.
func (refuse Refusal) reject(w http.ResponseWriter, r *http.Request, g *secure.Guard, cause secure.Cause, err error) {
	if g != nil {
		g.Refuse(cause, r.RemoteAddr, "rejected a caller", slog.String("reason", err.Error()))
	}
	refuse(w, r, err)
}
