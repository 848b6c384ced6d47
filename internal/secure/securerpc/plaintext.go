package securerpc

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"github.com/overten/sluice/internal/secure"
)

// unexpectedMessage is the alert by which a TLS server refuses what is no handshake, as a record in plain text.
var unexpectedMessage = []byte{21, 3, 3, 0, 2, 2, 10}

// alertTimeout is how long a refused node has to read the alert.
const alertTimeout = time.Second

// refusePlainText sends a TLS alert to a node that spoke plain text, so that it can log why it is refused. It does nothing if
// err, with which the handshake failed, has another cause. The caller closes raw. It blocks for alertTimeout at most.
func refusePlainText(raw net.Conn, err error) {
	if noTLS, ok := errors.AsType[tls.RecordHeaderError](err); !ok || noTLS.Conn == nil {
		return
	}
	_ = raw.SetDeadline(time.Now().Add(alertTimeout))
	if _, err := raw.Write(unexpectedMessage); err != nil {
		return
	}
	// If the connection were closed before all was read, the system could drop the alert.
	if secure.CloseWrite(raw) == nil {
		_, _ = io.Copy(io.Discard, raw)
	}
}
