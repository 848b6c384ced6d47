package admission

import (
	"os"
	"runtime"
	"syscall"

	"github.com/overten/sluice/internal/process/cpu"
)

// A Poller tells a [Controller] when a round ends.
type Poller interface {
	// Poll blocks until the process has looked at its sockets. Only one goroutine calls it at a time.
	//
	// With yield, it lets the system run other threads if this one has used up its time slice. When Go has
	// more processors than it gets CPU time, an idle one would otherwise end the round while the others
	// still wait for a CPU.
	Poll(yield bool)
	// Close frees the poller's resources. Poll must still return afterwards.
	Close()
}

// A pipePoller writes to a pipe, and waits until the runtime notices. The runtime polls when a
// processor has nothing left to run, and reports sockets in the order in which they became readable.
// runtime.Gosched can't replace this: a goroutine that yields is run again before the next poll.
type pipePoller struct {
	read, write *os.File
	raw         syscall.RawConn // of read; nil if there is no pipe
	buf         [1]byte
}

// NewPoller returns the Poller of a real node. If it can't wait for a pipe, it only yields.
func NewPoller() Poller {
	p := new(pipePoller)
	var err error
	if p.read, p.write, err = os.Pipe(); err == nil && runtime.GOOS != "windows" {
		p.raw, _ = p.read.SyscallConn() // fails only for a nil file
	}
	return p
}

func (p *pipePoller) Poll(yield bool) {
	if yield {
		// Linux checks the time slice when it reports the CPU time. sched_yield would give the rest of the
		// slice away, which costs a third of the capacity on a shared core.
		cpu.Time()
		defer cpu.Time()
	}
	if p.raw == nil {
		runtime.Gosched()
		return
	}
	written := false
	err := p.raw.Read(func(uintptr) (done bool) {
		if written {
			return true
		}
		_, err := p.write.Write(p.buf[:])
		written = err == nil
		return !written
	})
	if written {
		_, _ = p.read.Read(p.buf[:])
	}
	if err != nil {
		runtime.Gosched()
	}
}

func (p *pipePoller) Close() {
	_ = p.read.Close()
	_ = p.write.Close()
}
