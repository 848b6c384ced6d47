//go:build unix

package client

import (
	"os"
	"syscall"
)

// A pollerProbe sends a byte through a pipe, and waits until the network poller reports it.
//
// Yielding to the scheduler would not show a backlog of connections: Go takes only 128 ready
// connections from the kernel at a time, so a node's response can wait there behind thousands of
// others while few goroutines are runnable.
type pollerProbe struct {
	r, w *os.File
	raw  syscall.RawConn // of r
}

// newPollerProbe returns nil if the process can't open a pipe.
func newPollerProbe() *pollerProbe {
	r, w, err := os.Pipe()
	if err != nil {
		return nil
	}
	p := &pollerProbe{r: r, w: w}
	if p.raw, err = r.SyscallConn(); err != nil {
		p.close()
		return nil
	}
	return p
}

// wait returns at once if the probe is closed.
func (p *pollerProbe) wait() {
	var b [1]byte
	sent := false
	_ = p.raw.Read(func(fd uintptr) (done bool) {
		if !sent {
			sent = true
			_, err := p.w.Write(b[:])
			return err != nil // false makes Read wait for the poller
		}
		_, err := syscall.Read(int(fd), b[:])
		return err != syscall.EAGAIN
	})
}

func (p *pollerProbe) close() {
	_ = p.r.Close()
	_ = p.w.Close()
}
