package securerpc

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/shorttest"
)

// When an authority is withdrawn, connections of its callers are sent away and then closed: those of gateways
// within a minute, those of nodes after the minutes that a Secret may take to reach all machines. It does not matter whether the
// caller's handshake names a protocol.
func TestAWithdrawnAuthorityEndsConnections(t *testing.T) {
	shorttest.Skip(t)
	for _, test := range []struct {
		nodes         bool
		after, before time.Duration
		protocols     []string
	}{
		{false, secure.Grace, time.Minute, []string{"h2"}},
		{false, secure.Grace, time.Minute, nil},
		{true, nodeGrace, nodeGrace + time.Minute, []string{"h2"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			a, next := pkitest.New(t, "ours"), pkitest.New(t, "next")
			own, caller := a.Issue("node.test"), a.Issue("caller.test")
			trusted := filepath.Join(t.TempDir(), "ca.pem")
			pkitest.Copy(t, trusted, a.File)
			g, err := secure.Open(secure.Port{Cert: own.Cert, Key: own.Key, CA: trusted, Nodes: test.nodes}, slog.New(slog.DiscardHandler), "h2")
			if err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer stop()
			running.Go(func() { g.Watch(ctx) })

			theirs, ours := net.Pipe()
			config := a.Client(&caller)
			config.ServerName, config.NextProtos = "node.test", test.protocols
			client := tls.Client(theirs, config)
			var received bytes.Buffer
			var ended time.Time
			running.Go(func() {
				_, _ = io.Copy(&received, client)
				ended = time.Now()
			})
			conn, _, err := (&serverCreds{guard: g}).ServerHandshake(ours)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := conn.Write(conversation(t, nil)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * nodeGrace) // nothing changes
			withdrawn := time.Now()
			pkitest.Copy(t, trusted, next.File)
			synctest.Sleep(2 * nodeGrace)
			if took := ended.Sub(withdrawn); took < test.after || took > test.before {
				t.Errorf("of nodes: %v, protocols %q; it was closed after %v, want %v to %v", test.nodes, test.protocols, took, test.after, test.before)
			}
			if _, n := framesOf(t, received.Bytes()); n != 1 {
				t.Errorf("of nodes: %v, protocols %q; it was sent away %d times", test.nodes, test.protocols, n)
			}
		})
	}
}
