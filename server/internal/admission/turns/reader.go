package turns

import (
	"io"
	"sync/atomic"
)

// The buffer of a Reader starts small, as most connections are quiet, and doubles whenever a read
// fills it.
const (
	minBuffer = 1 << 10
	maxBuffer = 32 << 10
)

// A Reader buffers a connection, and hands out its bytes in turns. It is for a caller without a
// buffer of its own, which reads one HTTP/2 frame at a time. Only one goroutine may use it at once.
type Reader struct {
	socket io.Reader
	buf    []byte
	r, w   int // buf[r:w] is unread

	account    account
	turn, left int         // reads of the current turn, and how many of them are left
	encrypted  bool        // turns are taken by the reader that Decrypted returned
	keepsUp    atomic.Bool // it had credit left at the last read from the socket
}

// NewReader returns a Reader for the connection socket.
func (s *Scheduler) NewReader(socket io.Reader) *Reader {
	return &Reader{socket: socket, buf: make([]byte, minBuffer), account: account{scheduler: s}, turn: minTurn, left: minTurn}
}

// Read implements io.Reader. It may first wait for the connection's next turn.
func (r *Reader) Read(p []byte) (int, error) {
	if !r.encrypted {
		r.beforeRead()
	}
	if r.r == r.w {
		if r.w == len(r.buf) && len(r.buf) < maxBuffer {
			r.buf, r.r, r.w = make([]byte, 2*len(r.buf)), 0, 0
		}
		if len(p) >= len(r.buf) {
			return r.readSocket(p)
		}
		n, err := r.readSocket(r.buf)
		if r.r, r.w = 0, n; n == 0 {
			return 0, err // an error that comes with bytes comes again at the next read
		}
	}
	n := copy(p, r.buf[r.r:r.w])
	r.r += n
	return n, nil
}

// Buffered returns how many bytes were read from the socket and not handed out yet.
func (r *Reader) Buffered() int { return r.w - r.r }

// BesideFloods reports whether this connection has credit while several others wait without any. Any
// goroutine may call it.
func (r *Reader) BesideFloods() bool {
	const several = 3 // fewer take only a small part of the node
	return r.account.scheduler.floods.Load() >= several && r.keepsUp.Load()
}

// beforeRead counts a read, and first waits for the next turn if the current one is used up.
func (r *Reader) beforeRead() {
	if r.left == 0 {
		r.account.awaitTurn()
		r.turn = r.account.nextTurn()
		r.left = r.turn
	}
	r.left--
	r.account.spend(1)
}

// readSocket reads from the socket. If that empties it, the connection earns credit and begins a
// new turn.
func (r *Reader) readSocket(p []byte) (int, error) {
	n, err := r.socket.Read(p)
	r.keepsUp.Store(r.account.credit > 0)
	if n < len(p) {
		r.account.earn()
		r.left = r.turn
	}
	return n, err
}

// Decrypted returns a reader of plain, a TLS connection that reads from r. Turns are then taken
// between frames instead of between TLS records, one of which can hold hundreds of requests.
func (r *Reader) Decrypted(plain io.Reader) io.Reader {
	r.encrypted = true
	return decrypted{r, plain}
}

type decrypted struct {
	turns *Reader
	plain io.Reader
}

func (d decrypted) Read(p []byte) (int, error) {
	d.turns.beforeRead()
	return d.plain.Read(p)
}
