package lookup

import (
	"context"
	"encoding/json"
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

	inFlight atomic.Int32
	waiters  atomic.Int32  // calls in Wait
	wake     chan struct{} // has room for one element; tells run to look at the queue
	ctx      context.Context
	cancel   context.CancelFunc
	tasks    sync.WaitGroup

	clientMu sync.Mutex // guards client
	client   *client    // nil until the policy's files have been read
}

func startWorker(c *Config, p *policy.Policy) *worker {
	w := &worker{config: c, started: time.Now(), table: newTable(c.MaxKeys), wake: make(chan struct{}, 1)}
	w.health.log = c.Log
	w.policy.Store(p)
	w.ctx, w.cancel = context.WithCancel(context.Background())
	w.tasks.Go(w.run)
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
	inFlight := w.inFlight.Load()
	if inFlight >= maxInFlight || w.ctx.Err() != nil {
		return 0, false
	}
	at, due = w.queue.due(w.settings().TTL)
	if _, failing := w.health.failing(); failing && inFlight == 0 && (!due || at > lastStart+probeEvery) {
		at, due = lastStart+probeEvery, true
	}
	return max(at, lastStart+w.health.gap()), due
}

// probeEvery is how often a failing application gets a request although no key needs one. Otherwise
// the status would show the failure until the next new key.
const probeEvery = time.Second

// A request is the keys that are sent together.
type request struct {
	batch     *batch // nil: no caller waits
	refreshes []*entry
	hashes    []Hash
	asked     instant
}

// startRequest sends the keys that are due, and reports whether there were any.
func (w *worker) startRequest(now instant) bool {
	ttl := w.settings().TTL
	r := &request{asked: now}
	var due []*entry
	if r.batch, due = w.queue.take(now, ttl); r.batch != nil {
		for _, e := range r.batch.entries {
			r.hashes = append(r.hashes, e.hash)
		}
	}
	for _, e := range due {
		if w.keepsInUse(e, now-idleTTLs*ttl) {
			r.refreshes, r.hashes = append(r.refreshes, e), append(r.hashes, e.hash)
		}
	}
	if probe, failing := w.health.failing(); failing && len(r.hashes) == 0 {
		r.hashes = append(r.hashes, probe)
	}
	if len(r.hashes) == 0 {
		return false
	}
	w.inFlight.Add(1)
	w.tasks.Go(func() {
		w.send(r)
		w.inFlight.Add(-1)
		w.signal()
	})
	return true
}

// keepsInUse ends the refreshing of e unless it was used after idleBefore, and reports which it is.
func (w *worker) keepsInUse(e *entry, idleBefore instant) bool {
	s := w.table.lock(&e.hash)
	defer s.mu.Unlock()
	e.inUse = !e.removed && e.used > idleBefore
	return e.inUse
}

// send makes a request, gives its keys the outcome, and wakes the callers that wait for them.
func (w *worker) send(r *request) {
	var entries map[Hash]json.RawMessage
	c, err := w.openClient()
	if err == nil {
		entries, err = c.fetch(w.ctx, r.hashes)
	}
	if w.ctx.Err() != nil {
		return
	}
	ended := w.now()
	if err != nil {
		w.health.failed(err, r.hashes[0], ended)
	}
	var waited, refreshed tally
	if r.batch != nil {
		for _, e := range r.batch.entries {
			w.apply(e, w.outcomeOf(e, entries, err, &waited), r.asked, false)
		}
		close(r.batch.done)
	}
	for _, e := range r.refreshes {
		w.apply(e, w.outcomeOf(e, entries, err, &refreshed), r.asked, true)
	}
	if err == nil {
		w.health.succeeded(waited, refreshed, ended-r.asked, ended)
	}
}

// An outcome is what a request has found out about one key.
type outcome struct {
	record                   record // exists if none of the others is set
	unknown, invalid, failed bool
}

// outcomeOf reads the entry of a key, and counts it in t. err is that of the whole request.
func (w *worker) outcomeOf(e *entry, entries map[Hash]json.RawMessage, err error, t *tally) outcome {
	if err != nil {
		return outcome{failed: true}
	}
	r, _, err := parseEntry(entries[e.hash], e.hash, w.policy.Load())
	switch {
	case err != nil:
		t.invalid++
		t.invalidKey, t.invalidErr = e.hash, err
		return outcome{invalid: true}
	case !r.exists():
		t.unknown++
		return outcome{unknown: true}
	}
	t.found++
	return outcome{record: r}
}

// apply stores the outcome of the request that was sent at asked, and schedules the key's next
// refresh. refreshed says that e came from the queue of refreshes, and not from a batch.
func (w *worker) apply(e *entry, o outcome, asked instant, refreshed bool) {
	s := w.table.lock(&e.hash)
	defer s.mu.Unlock()
	now := w.now()
	if refreshed {
		e.inUse = false
	} else {
		e.batch = nil
	}
	switch {
	case e.removed:
		return
	case o.failed, asked < e.asked:
	case o.unknown, o.invalid:
		e.unknown = o.unknown
		*s.rejectSlot(&e.hash) = reject{idOf(&e.hash), now + min(rejectFor, w.settings().TTL), o.unknown}
	default:
		w.table.setLocked(s, e, o.record, asked)
	}
	switch {
	case e.unknown || !e.record.exists():
		w.table.removeLocked(s, e)
	case !e.inUse:
		e.inUse = true
		w.queue.schedule(e, now, o.failed)
	}
}
