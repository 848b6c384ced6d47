package httpauth

import (
	"net"

	"github.com/overten/sluice/server/httpbody"
	"github.com/overten/sluice/server/internal/admission"
)

// A discardingListener closes connections whose clients gave up before an overloaded node accepted
// them. An HTTP/1 client reconnects after every timeout, and serving all those connections would keep
// the node overloaded long after a surge.
type discardingListener struct {
	net.Listener
	admission *admission.Controller
}

func (l discardingListener) Accept() (net.Conn, error) {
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
	const tlsHandshake = 0x16
	sent, hungUp := httpbody.PeekAfterHangUp(conn, make([]byte, 16))
	return hungUp && (len(sent) == 0 || sent[0] == tlsHandshake || isForAuth(sent))
}
