package secure_test

import (
	"crypto/tls"
	"io"
	"net"
	"slices"
	"testing"

	"github.com/overten/sluice/server/secure"
	"github.com/overten/sluice/server/secure/pkitest"
)

// readSizes is a connection that notes how many bytes each read asks for.
type readSizes struct {
	net.Conn
	asked []int
}

func (c *readSizes) Read(p []byte) (int, error) {
	c.asked = append(c.asked, len(p))
	return c.Conn.Read(p)
}

// Connections take turns only before short reads. If TLS read ahead, a client that floods the port would starve the others.
func TestTLSReadsOneRecordAtATime(t *testing.T) {
	a := pkitest.New(t, "a")
	own := a.Issue("node.test")
	g, err := secure.Open(secure.Port{Cert: own.Cert, Key: own.Key}, quiet)
	if err != nil {
		t.Fatal(err)
	}
	ours, theirs := net.Pipe()
	t.Cleanup(func() { _, _ = ours.Close(), theirs.Close() })
	with := a.Client(nil).Clone()
	with.ServerName = "node.test"
	go func() {
		client := tls.Client(theirs, with)
		_, _ = client.Write(make([]byte, 100))
		_, _ = client.Write(make([]byte, 30))
	}()
	raw := &readSizes{Conn: ours}
	server := g.Server(raw)
	if err := server.Handshake(); err != nil {
		t.Fatal(err)
	}
	raw.asked = nil
	if _, err := io.ReadFull(server, make([]byte, 130)); err != nil {
		t.Fatal(err)
	}
	const header, overhead = 5, 17 // of a record in TLS 1.3
	if want := []int{header, 100 + overhead, header, 30 + overhead}; !slices.Equal(raw.asked, want) {
		t.Errorf("reads of %v bytes, want %v", raw.asked, want)
	}
}
