package securehttp

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/overten/sluice/internal/secure"
)

// A TLSPort does the TLS handshakes for servers of HTTP. net/http can do them too, but it takes no plain text on the same port,
// answers plain HTTP with a fixed 400, and reports failures only as lines of its log.
type TLSPort struct {
	Config         *tls.Config
	TakesPlainText bool          // clients that begin no handshake are served too
	Timeout        time.Duration // of a handshake; above 0

	// Failed gets the address of each client whose handshake fails in time, and the error's text. It may be nil.
	Failed func(client, reason string)
	// RefuseHTTP returns the whole response to a client that sent plain HTTP in place of a handshake.
	RefuseHTTP func(client net.Addr) []byte
}

// Listen returns a listener for the connections of lis whose handshake is done: each is a *tls.Conn, unless it is in plain text.
// Handshakes run in the background, so that a silent client holds up no other. Closing the result closes lis and ends them.
// If only lis is closed, Accept still returns the connections whose handshakes are under way.
func (p TLSPort) Listen(lis net.Listener) net.Listener {
	ctx, cancel := context.WithCancel(context.Background())
	l := &listener{TLSPort: p, raw: lis, cancel: cancel, conns: make(chan net.Conn), temporary: make(chan error), ended: make(chan struct{})}
	go l.run(ctx)
	return l
}

// A listener accepts the connections of raw, and returns those whose handshake is done.
type listener struct {
	TLSPort
	raw       net.Listener
	cancel    context.CancelFunc // ends the handshakes
	conns     chan net.Conn
	temporary chan error    // errors of raw after which a server pauses and accepts again
	ended     chan struct{} // closed when raw has failed for good, and no handshake is under way
	err       error         // of raw; set before ended is closed
}

// run accepts connections of raw, and starts a handshake for each, until raw fails for good. It then waits for the handshakes and
// closes l.ended. The end of ctx ends the handshakes, but run returns only once raw is closed too. It blocks, so start it once in
// a goroutine of its own.
func (l *listener) run(ctx context.Context) {
	defer close(l.ended)
	var handshakes sync.WaitGroup
	defer handshakes.Wait()
	for {
		conn, err := l.raw.Accept()
		var netErr net.Error
		switch {
		case err == nil:
			handshakes.Go(func() { l.pass(ctx, conn) })
		case errors.As(err, &netErr) && netErr.Temporary() && ctx.Err() == nil: //nolint:staticcheck // as net/http does: there may be too many open files
			select {
			case l.temporary <- err:
			case <-ctx.Done():
			}
		default:
			l.err = err
			return
		}
	}
}

// pass does the handshake on raw, and blocks until Accept takes the connection. If the handshake fails or ctx ends first, it
// closes raw itself.
func (l *listener) pass(ctx context.Context, raw net.Conn) {
	conn, err := l.handshake(ctx, raw)
	if err != nil {
		_ = raw.Close()
		return
	}
	select {
	case l.conns <- conn:
	case <-ctx.Done():
		_ = raw.Close()
	}
}

// handshake blocks up to p.Timeout for the TLS handshake on raw, and returns the *tls.Conn, or a plain connection if the port
// takes plain text and the client speaks it. It reports a failed handshake to p.Failed, unless time ran out or ctx ended, and
// answers plain HTTP by p.RefuseHTTP. After an error the caller closes raw.
func (p TLSPort) handshake(ctx context.Context, raw net.Conn) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	if p.TakesPlainText {
		conn, encrypted, err := secure.DetectTLS(ctx, raw)
		if err != nil || !encrypted {
			return conn, err
		}
		raw = conn
	}
	conn := tls.Server(raw, p.Config)
	err := conn.HandshakeContext(ctx)
	if isPlainHTTP(err) {
		err = errPlainHTTP
	}
	if err != nil && ctx.Err() == nil && p.Failed != nil {
		p.Failed(raw.RemoteAddr().String(), err.Error())
	}
	if errors.Is(err, errPlainHTTP) {
		_ = raw.SetWriteDeadline(time.Now().Add(p.Timeout))
		_, _ = raw.Write(p.RefuseHTTP(raw.RemoteAddr()))
	}
	return conn, err
}

var errPlainHTTP = errors.New("client sent an HTTP request to an HTTPS server")

// isPlainHTTP reports whether a handshake failed with err because the client began a request in plain HTTP/1.
func isPlainHTTP(err error) bool {
	var noTLS tls.RecordHeaderError
	if !errors.As(err, &noTLS) || noTLS.Conn == nil {
		return false
	}
	switch string(noTLS.RecordHeader[:]) {
	case "GET /", "HEAD ", "POST ", "PUT /", "OPTIO", "PATCH", "DELET":
		return true
	}
	return false
}

// Accept blocks until a connection has finished its handshake, and returns it. Its errors are those of raw: a failed handshake
// gives none.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case err := <-l.temporary:
		return nil, err
	case <-l.ended:
		return nil, l.err
	}
}

func (l *listener) Addr() net.Addr { return l.raw.Addr() }

func (l *listener) Close() error {
	l.cancel()
	return l.raw.Close()
}
