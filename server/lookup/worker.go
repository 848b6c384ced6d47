package lookup

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/limiter/policy"
)

const (
	// idleTTLs is after how many TTLs without a request a key is no longer refreshed.
	idleTTLs = 10
	// rejectFor is how long an unknown key or an invalid entry is remembered, at most one TTL.
	rejectFor = 5 * time.Second
	// expireEvery is how often one of the shards is searched for expired answers.
	expireEvery = time.Second
)

// A worker is the state of a Cache while its policy has a key_lookup, and the goroutine that sends
// the requests.
type worker struct {
	config  *Config
	started time.Time
	policy  atomic.Pointer[policy.Policy]
	table   *table
	queue   queue
	health  health

	borrowing   atomic.Bool
	inFlight    atomic.Int32
	silentSince atomic.Int64  // the instant since which requests have been in flight without a response
	waiters     atomic.Int32  // calls in Wait
	searches    atomic.Int32  // that are running
	wantCopies  chan *search  // see copyMembers
	wake        chan struct{} // has room for one element; tells run to look at the queue
	ctx         context.Context
	cancel      context.CancelFunc
	tasks       sync.WaitGroup

	clientMu sync.Mutex // guards client
	client   *client    // nil until the policy's files have been read
}

func startWorker(c *Config, p *policy.Policy) *worker {
	w := &worker{config: c, started: time.Now(), table: newTable(c.MaxKeys), wake: make(chan struct{}, 1)}
	w.health.log = c.Log
	w.policy.Store(p)
	w.ctx, w.cancel = context.WithCancel(context.Background())
	w.tasks.Go(w.run)
	if c.Members != nil {
		w.wantCopies = make(chan *search, 2*maxSearches)
		w.tasks.Go(w.copyMembers)
	}
	return w
}

func (w *worker) stop() {
	w.cancel()
	w.tasks.Wait()
	w.setClient(nil)
}

func (w *worker) now() instant { return time.Since(w.started) }

func (w *worker) settings() *policy.KeyLookup { return w.policy.Load().KeyLookup() }

func (w *worker) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *worker) setClient(c *client) {
	w.clientMu.Lock()
	defer w.clientMu.Unlock()
	if w.client != nil {
		w.client.transport.CloseIdleConnections()
	}
	w.client = c
}

// openClient returns the client for the current policy. It tries again at each call while the files
// can't be read.
func (w *worker) openClient() (_ *client, err error) {
	w.clientMu.Lock()
	defer w.clientMu.Unlock()
	if w.client == nil {
		w.client, err = newClient(w.settings(), w.config.Dial, w.config.Log)
	}
	return w.client, err
}

// run starts requests and expires answers until the worker stops.
func (w *worker) run() {
	timer, expiry := time.NewTimer(0), time.NewTicker(expireEvery)
	defer timer.Stop()
	defer expiry.Stop()
	lastStart := -maxBackoff
	for shard := 0; ; {
		w.startBorrowing()
		now := w.now()
		at, due := w.nextRequest(lastStart)
		switch {
		case !due:
		case at > now:
			timer.Reset(at - now)
		default:
			if w.startRequest(now) {
				lastStart = now
			}
			continue
		}
		select {
		case <-w.ctx.Done():
			return
		case <-w.wake:
		case <-timer.C:
		case <-expiry.C:
			w.table.expire(shard, w.now()-w.settings().MaxStale)
			shard = (shard + 1) % shards
		}
	}
}

// nextRequest returns when the next request is to start, and false if that depends on an event that
// signals.
func (w *worker) nextRequest(lastStart instant) (at instant, due bool) {
	switch inFlight := w.inFlight.Load(); {
	case inFlight >= maxInFlight || w.ctx.Err() != nil:
		return 0, false
	case !w.health.isFailing():
		at, due = w.queue.due(w.settings().TTL)
		return max(at, lastStart+w.health.gap()), due
	case inFlight > 0: // its response will tell as much as a probe, unless it hangs
		return lastStart + maxBackoff, true
	}
	return lastStart + w.health.gap(), true
}

// startRequest sends the keys that are due or a probe, and reports whether it has sent anything.
func (w *worker) startRequest(now instant) bool {
	r := &request{kind: probeRequest, asked: now}
	if !w.health.isFailing() {
		ttl := w.settings().TTL
		r = w.queue.take(now, ttl)
		r.refreshes = slices.DeleteFunc(r.refreshes, func(e *entry) bool { return w.isIdle(e, now, ttl) })
	}
	hashes := r.hashes()
	if len(hashes) == 0 {
		return false
	}
	if w.inFlight.Add(1) == 1 {
		w.silentSince.Store(int64(now))
	}
	w.tasks.Go(func() {
		w.send(r, hashes)
		w.silentSince.Store(int64(w.now()))
		w.inFlight.Add(-1)
		w.signal()
	})
	return true
}

// hangs reports whether requests are in flight, and none has ended for unusually long.
func (w *worker) hangs() bool {
	silence := w.now() - instant(w.silentSince.Load())
	return w.inFlight.Load() > 0 && silence > maxBackoff && w.health.seemsDown(silence)
}
