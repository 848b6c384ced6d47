package lookup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/logging/throttle"
)

// The feed reports every change after its first cursor. Three rules make sure that none is lost:
//
//   - An answer that was asked for before the first cursor arrived is looked up again. So is one
//     from another cache, whose feed may have been behind.
//   - The cursor only advances when a page has been applied.
//   - An entry of the feed replaces the cached answer, and a lookup that was sent before the entry
//     arrived is ignored. If that lookup has seen a later change, a later page has it too.

const (
	pollEvery = 500 * time.Millisecond
	// quickPoll is the pause before the next page of a backlog, and before the first quickRetries
	// retries, which may reach another server.
	quickPoll    = 25 * time.Millisecond
	quickRetries = 2
	// largePage is from how many entries on a page is always taken for part of a backlog.
	largePage = 100
)

var errNoCursor = errors.New(`the response has no cursor: return one even if nothing has changed yet, such as "0"`)

// A feed polls the application for changed keys.
type feed struct {
	worker *worker
	url    string
	stop   context.CancelFunc
	done   chan struct{}

	cursor   string  // empty until the application has returned one
	started  instant // when the application has last responded to an empty cursor
	unproven bool    // it has not accepted a cursor since then
	lastPage int     // entries of the previous page, if that was part of a backlog
	failures int     // since a cursor was last accepted
	warned   bool    // of those failures
	warnings throttle.Throttle
	patience patience
	latency  latency

	mu       sync.Mutex // guards the rest
	caughtUp instant
	failure  string
}

// followFeed starts, replaces or stops the feed, so that it polls url. The Cache's lock must be held.
func (w *worker) followFeed(url string) {
	if old := w.feed.Load(); old != nil {
		if old.url == url {
			return
		}
		w.feed.Store(nil)
		old.stop()
		<-old.done
	}
	if url != "" {
		ctx, stop := context.WithCancel(w.ctx)
		f := &feed{worker: w, url: url, stop: stop, done: make(chan struct{}), caughtUp: w.now()}
		w.feed.Store(f)
		w.tasks.Go(func() { f.run(ctx) })
	}
}

func (f *feed) run(ctx context.Context) {
	defer close(f.done)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		began := f.worker.now()
		more, err := f.poll(ctx)
		if err != nil && ctx.Err() == nil {
			more = f.failed(err)
		}
		if more {
			timer.Reset(quickPoll)
		} else {
			timer.Reset(began + pollEvery - f.worker.now())
		}
	}
}

// poll reads and applies one page, and reports whether more seem to be waiting.
func (f *feed) poll(ctx context.Context) (more bool, err error) {
	p, err := f.fetch(ctx)
	if f.cursor != "" && (errors.Is(err, errCursorExpired) || errors.Is(err, errTooLarge)) {
		f.cursor = "" // this page will never arrive
	}
	if err != nil {
		return false, err
	}
	if f.cursor == "" {
		return false, f.begin(&p)
	}
	f.worker.applyChanges(p.keys)
	if p.cursor == "" && len(p.keys) > 0 {
		return false, errNoCursor
	}
	// The page size is the application's choice. A backlog has ended when a page is much smaller than
	// the one before. Otherwise a busy feed would be polled without a pause.
	more = len(p.keys) > 0 && p.cursor != f.cursor && len(p.keys) >= min(f.lastPage/2, largePage)
	if f.lastPage = 0; more {
		f.lastPage = len(p.keys)
	}
	if p.cursor != "" { // SQL gives null as the highest ID of no rows
		f.cursor = p.cursor
	}
	f.succeeded(!more)
	return more, nil
}

func (f *feed) fetch(ctx context.Context) (page, error) {
	w, began := f.worker, f.worker.now()
	c, err := w.openClient()
	if err != nil {
		return page{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, f.patience.timeout(f.latency, f.failures, began))
	defer cancel()
	p, err := c.changes(ctx, f.url, f.cursor, w.policy.Load())
	now := w.now()
	if f.patience.ended(now-began, err, now); err == nil {
		f.latency.add(now - began)
	}
	return p, err
}

// begin takes the response to an empty cursor.
func (f *feed) begin(p *page) error {
	if p.cursor == "" {
		return errNoCursor
	}
	f.cursor, f.started = p.cursor, f.worker.now()
	if !f.unproven { // an application that rejects every cursor must not cause endless refreshes
		f.worker.recheckAnswersUntil(f.started)
	}
	f.unproven = true
	f.worker.applyChanges(p.keys)
	return nil
}

func (f *feed) succeeded(caughtUp bool) {
	if f.unproven {
		f.worker.recheckAnswersUntil(f.started)
	}
	if f.warned {
		f.worker.config.Log.Info("the feed of key changes is working again")
	}
	f.unproven, f.failures, f.warned = false, 0, false
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failure = ""; caughtUp {
		f.caughtUp = f.worker.now()
	}
}

// failed notes a failed poll, and reports whether to try again at once.
func (f *feed) failed(err error) bool {
	f.failures++
	if polls := f.warnings.Count(time.Now(), warnEvery); polls > 0 || !f.warned && f.failures > quickRetries {
		f.warned = true
		f.worker.config.Log.Warn("polling the feed of key changes failed: until it works again, changes take up to key_lookup.ttl",
			"error", err.Error(), "polls", max(polls, 1))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failure = err.Error()
	return f.failures <= quickRetries
}

func (f *feed) status(now instant) *FeedStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &FeedStatus{Lag: max(now-f.caughtUp, 0), Failure: f.failure}
}

// recheckAnswersUntil has all answers looked up again that were asked for no later than start.
func (w *worker) recheckAnswersUntil(start instant) {
	if w.feedStart.Swap(int64(start)) != int64(start) {
		w.wantRecheck.Store(true)
		w.signal()
	}
}

func (w *worker) applyChanges(keys map[Hash]outcome) {
	now := w.now()
	for hash, o := range keys {
		w.health.noteEntry(hash, &o, now)
		w.applyChange(hash, &o, now)
	}
}

func (w *worker) applyChange(hash Hash, o *outcome, now instant) {
	s := w.table.lock(&hash)
	defer s.mu.Unlock()
	e, taken := s.find(&hash)
	if e != nil {
		w.keepListedLocked(e, o)
	}
	if o.record.exists() {
		s.forgetRejection(&hash) // also if there is no room for the key
		if e == nil && !taken && w.table.makeRoomLocked(s, now, w.settings().TTL) {
			e = &entry{hash: hash, used: longAgo}
			s.entries[slotOf(&hash)] = e
		}
	}
	switch {
	case e == nil && o.invalid == nil && !o.record.exists(): // so that it isn't borrowed from a cache that is behind
		*s.rejectSlot(&hash) = reject{idOf(&hash), now, noSuchKey}
		return
	case e == nil:
		return
	case o.invalid != nil: // it may name a tier that the next policy has
		w.storeLocked(s, e, o, now)
		e.doubtful = true
		return
	case o.record.exists():
		w.storeLocked(s, e, o, now)
	default:
		w.rejectLocked(s, e, noSuchKey, now)
	}
	if e.waiting != nil {
		e.waiting.wakeLocked()
	}
}

// CheckFeed polls the feed of changes twice, as a cache does when it starts, and returns what is
// wrong with it. p must have a changes_url.
func CheckFeed(ctx context.Context, p *policy.Policy) error {
	c, err := newClient(p.KeyLookup(), nil, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer c.closeIdleConnections()
	url := p.KeyLookup().ChangesURL
	first, err := c.changes(ctx, url, "", p)
	if err != nil {
		return err
	}
	if first.cursor == "" {
		return errNoCursor
	}
	if _, err := c.changes(ctx, url, first.cursor, p); err != nil {
		return fmt.Errorf("polling with the cursor of the first response: %w", err)
	}
	return nil
}
