// Package securehttp adds TLS and the authentication of callers to an HTTP server.
package securehttp

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"

	"github.com/overten/sluice/internal/secure"
)

type callerKey struct{}

// A Refusal writes the response to a rejected caller. err is [secure.ErrUnknown] or [secure.ErrForbidden] (errors.Is).
type Refusal func(w http.ResponseWriter, r *http.Request, err error)

// Protect makes s use the TLS configuration of g, and serve only clients that g accepts. refuse responds to the others.
// The paths in open have nothing confidential, and are served to every client that can connect. If g is nil, s stays as it is.
// Call Protect before Serve. s.Handler must be set before; Protect may wrap it, and replace s.ConnContext and s.ConnState.
func Protect(s *http.Server, g *secure.Guard, refuse Refusal, open ...string) {
	if g == nil {
		return
	}
	s.TLSConfig = g.TLS()
	if !g.Authenticated() {
		return
	}
	s.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, callerKey{}, g.Caller())
	}
	if g.CA != "" {
		s.ConnState = (&followers{guard: g}).connState
	}
	s.Handler = admit(s.Handler, refuse, open)
}

// unavailable answers plain HTTP on a port that speaks TLS. A gateway would take the 400 of net/http for a fault of its own client,
// though the gateway itself must speak TLS. After a 503 it asks another node, or applies its fail policy.
const unavailable = "HTTP/1.0 503 Service Unavailable\r\n\r\nClient sent an HTTP request to an HTTPS server.\n"

// Serve serves s on lis, and blocks until s is shut down or closed: it returns nil then. It does the TLS handshakes itself, and
// closes lis. g is the guard that Protect had. A TLS handshake may take as long as the server waits for a request's header. g may
// be nil. For a port with TLS, s must have a ReadHeaderTimeout or a ReadTimeout: otherwise every handshake fails.
func Serve(s *http.Server, g *secure.Guard, lis net.Listener) error {
	if err := s.Serve(Listen(s, g, lis)); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Listen returns the listener that [Serve] accepts from. If g has TLS, its connections have finished
// their handshakes.
func Listen(s *http.Server, g *secure.Guard, lis net.Listener) net.Listener {
	if g == nil || !g.Encrypted() {
		return lis
	}
	return TLSPort{
		Config: g.TLS(), TakesPlainText: g.TakesPlainText(), Timeout: cmp.Or(s.ReadHeaderTimeout, s.ReadTimeout),
		Failed: g.ReportHandshake, RefuseHTTP: func(net.Addr) []byte { return []byte(unavailable) },
	}.Listen(lis)
}

// admit returns a handler that passes requests of accepted clients, and for open paths, to next, and others to refuse. open has
// exact paths, not prefixes. The server's ConnContext must store a *secure.Caller, as Protect arranges; otherwise all other
// requests are refused.
func admit(next http.Handler, refuse Refusal, open []string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if slices.Contains(open, r.URL.Path) {
			next.ServeHTTP(w, r)
			return
		}
		c, ok := r.Context().Value(callerKey{}).(*secure.Caller)
		if !ok { // the connection was not accepted by Serve
			refuse(w, r, secure.ErrUnknown)
			return
		}
		if c.Outdated(r.TLS) {
			// The request is answered, and the client connects anew with its certificate of today.
			w.Header().Set("Connection", "close")
		}
		shown := token(r.Header)
		if err := c.Check(r.TLS, shown); err != nil {
			c.ReportRefusal(r.RemoteAddr, r.TLS, shown)
			refuse(w, r, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func token(h http.Header) string {
	if values := h["Authorization"]; len(values) == 1 {
		return secure.Bearer(values[0])
	}
	return ""
}
