package rpc

import "sync/atomic"

// maxIdleWorkers is how many goroutines a workerPool keeps while they have nothing to do.
const maxIdleWorkers = 128

// A workerPool runs each task in a goroutine of its own, and reuses goroutines because their stacks
// have already grown.
type workerPool struct {
	tasks chan func() // unbuffered
	stop  <-chan struct{}
	idle  atomic.Int32
}

// newWorkerPool returns a pool that keeps no idle goroutines once stop is closed.
func newWorkerPool(stop <-chan struct{}) *workerPool {
	return &workerPool{tasks: make(chan func()), stop: stop}
}

// run starts a task without blocking.
func (p *workerPool) run(task func()) {
	select {
	case p.tasks <- task:
	default:
		go p.work(task)
	}
}

func (p *workerPool) work(task func()) {
	for ; task != nil; task = p.next() {
		task()
	}
}

// next waits for a task. It returns nil if the worker should exit.
func (p *workerPool) next() func() {
	defer p.idle.Add(-1)
	if p.idle.Add(1) > maxIdleWorkers {
		return nil
	}
	select {
	case task := <-p.tasks:
		return task
	case <-p.stop:
		return nil
	}
}
