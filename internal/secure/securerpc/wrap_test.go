package securerpc

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"testing"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
)

// A wrapper is a TLSWrapper that records what is read through it after the handshake.
type wrapper struct {
	net.Conn
	decrypted []byte
}

func (w *wrapper) WrapTLS(plain net.Conn) net.Conn { return wrapped{plain, w} }

type wrapped struct {
	net.Conn
	by *wrapper
}

func (c wrapped) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.by.decrypted = append(c.by.decrypted, p[:n]...)
	return n, err
}

func TestATLSWrapperSeesDecryptedReads(t *testing.T) {
	ca := pkitest.New(t, "ours")
	own, caller := ca.Issue("node.test"), ca.Issue("caller.test")
	for name, port := range map[string]secure.Port{
		"TLS":               {Cert: own.Cert, Key: own.Key},
		"mutual TLS":        {Cert: own.Cert, Key: own.Key, CA: ca.File},
		"TLS or plain text": {Cert: own.Cert, Key: own.Key, Mode: secure.AcceptTLS},
	} {
		t.Run(name, func(t *testing.T) {
			g, err := secure.Open(port, slog.New(slog.DiscardHandler), "h2")
			if err != nil {
				t.Fatal(err)
			}
			theirs, ours := net.Pipe()
			config := ca.Client(&caller)
			config.ServerName = "node.test"
			go func() {
				defer theirs.Close()
				_, _ = io.WriteString(tls.Client(theirs, config), "hello")
			}()
			raw := &wrapper{Conn: ours}
			conn, _, err := (&serverCreds{guard: g}).ServerHandshake(raw)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, _ = io.ReadAll(conn); string(raw.decrypted) != "hello" {
				t.Errorf("the wrapper saw %q", raw.decrypted)
			}
		})
	}
}
