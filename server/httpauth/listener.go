package httpauth

import (
	"bytes"
	"net"
	"slices"

	"github.com/overten/sluice/server/httpbody"
	"github.com/overten/sluice/server/internal/admission"
)

// A sheddingListener closes connections whose clients gave up before an overloaded node accepted
// them. An HTTP/1 client reconnects after every timeout, and serving all those connections would keep
// the node overloaded long after a surge.
type sheddingListener struct {
	net.Listener
	admission *admission.Controller
}

func (l sheddingListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || !l.admission.IsOverloaded() || !isAbandoned(conn) {
			return conn, err
		}
		_ = conn.Close()
	}
}

// isAbandoned reports whether the client has hung up, and has sent nothing that is still useful, such
// as the release of a lease.
func isAbandoned(conn net.Conn) bool {
	const tlsHandshake = "\x16"
	sent, hungUp := httpbody.PeekAfterHangUp(conn, make([]byte, 16))
	begins := func(prefix string) bool { return bytes.HasPrefix(sent, []byte(prefix)) }
	return hungUp && (len(sent) == 0 || slices.ContainsFunc([]string{"GET /v1/auth", "HEAD /v1/auth", tlsHandshake}, begins))
}
