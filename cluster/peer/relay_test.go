package peer

import (
	"context"
	"net"
	"sync"
	"testing"
)

// A relay forwards TCP connections to a node, and can hold them up or break them.
type relay struct {
	addr string
	l    net.Listener
	wg   sync.WaitGroup
	full chan struct{} // closed when conns gets no more connections

	mu         sync.Mutex
	paused     bool
	blackholed map[net.Conn]bool // what comes on these is dropped
	resumed    *sync.Cond
	conns      []net.Conn
}

func (nw *network) newRelay(t testing.TB, to string) *relay {
	r := &relay{l: nw.listen(t, "127.0.0.1:0"), full: make(chan struct{})}
	r.addr = r.l.Addr().String()
	r.resumed = sync.NewCond(&r.mu)
	r.wg.Go(func() {
		defer close(r.full)
		for {
			in, err := r.l.Accept()
			if err != nil {
				return
			}
			out, err := nw.dial(context.Background(), to)
			if err != nil {
				in.Close()
				continue
			}
			r.mu.Lock()
			r.conns = append(r.conns, in, out)
			r.mu.Unlock()
			r.wg.Go(func() { r.copy(in, out) })
			r.wg.Go(func() { r.copy(out, in) })
		}
	})
	t.Cleanup(r.close)
	return r
}

func (r *relay) copy(dst, src net.Conn) {
	defer dst.Close()
	b := make([]byte, 32<<10)
	for {
		n, err := src.Read(b)
		r.mu.Lock()
		for r.paused || r.blackholed[src] && err == nil {
			r.resumed.Wait()
		}
		r.mu.Unlock()
		if _, werr := dst.Write(b[:n]); err != nil || werr != nil {
			return
		}
	}
}

// accepted returns how many connections the relay has forwarded since closeConnections.
func (r *relay) accepted() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.conns) / 2
}

// blackhole lets the i-th connection carry nothing any more, without closing it.
func (r *relay) blackhole(i int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.blackholed = map[net.Conn]bool{r.conns[2*i]: true, r.conns[2*i+1]: true}
}

func (r *relay) setPaused(held bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.paused = held
	r.resumed.Broadcast()
}

func (r *relay) closeConnections() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		c.Close()
	}
	r.conns = nil
}

func (r *relay) close() {
	r.mu.Lock()
	r.blackholed = nil
	r.mu.Unlock()
	r.l.Close()
	r.setPaused(false)
	<-r.full
	r.closeConnections()
	r.wg.Wait()
}
