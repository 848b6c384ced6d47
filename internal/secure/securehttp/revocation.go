package securehttp

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"

	"github.com/overten/sluice/internal/secure"
)

// Revoked is [secure.Caller.Revoked] for a request that may last long. It watches until the request
// ends. The result is nil on a port without authentication.
func Revoked(r *http.Request) <-chan error {
	c, ok := r.Context().Value(callerKey{}).(*secure.Caller)
	if !ok {
		return nil
	}
	return c.Revoked(r.Context(), r.TLS, token(r.Header))
}

// Recheck returns an error if a request that the port has accepted would be rejected now.
func Recheck(r *http.Request) error {
	c, ok := r.Context().Value(callerKey{}).(*secure.Caller)
	if !ok {
		return nil
	}
	return c.Check(r.TLS, token(r.Header))
}

// followers close the connections whose client certificate has expired or whose CA was removed. The
// next response on such a connection asks the client to reconnect. But a client could keep an idle
// connection or a stream open, and use it much later.
type followers struct {
	guard *secure.Guard
	conns sync.Map // a *secure.Follower for each net.Conn with a client certificate
}

// connState is a hook for [http.Server.ConnState]. Connections must have finished their handshakes.
func (f *followers) connState(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		f.follow(conn)
	case http.StateClosed, http.StateHijacked:
		if follower, ok := f.conns.LoadAndDelete(conn); ok {
			follower.(*secure.Follower).Stop() //nolint:forcetypeassert // conns has nothing else
		}
	default:
	}
}

func (f *followers) follow(conn net.Conn) {
	encrypted, ok := conn.(interface{ ConnectionState() tls.ConnectionState })
	if !ok {
		return
	}
	state := encrypted.ConnectionState()
	if len(state.PeerCertificates) == 0 {
		return
	}
	caller, follower := f.guard.Caller(), new(secure.Follower)
	f.conns.Store(conn, follower)
	follower.Start(func() bool { return caller.Outdated(&state) }, func() {}, func() { _ = conn.Close() })
}
