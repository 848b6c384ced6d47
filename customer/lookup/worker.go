package lookup

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/customer/policy"
)

// A worker is the state of a Cache while its policy has a key_lookup.
type worker struct {
	config  *Config
	started time.Time
	policy  atomic.Pointer[policy.Policy]
	table   *table
	queue   queue
	health  health

	feed        atomic.Pointer[feed] // nil if the policy has no changes_url
	feedStart   atomic.Int64         // the instant after which the feed has reported every change
	wantRecheck atomic.Bool          // see sweep.recheck
	lateSince   atomic.Int64         // the instant from which the next refresh counts as late

	removed       removedTiers
	policyChanged chan struct{} // wakes watchPolicy; nil if that doesn't run

	listed sync.Map // by ID, a *listedOrganization for each of the policy's organizations that a call has named

	waiters    atomic.Int32  // calls in Wait
	searches   atomic.Int32  // that are running
	wantCopies chan *search  // see copyMembers
	wake       chan struct{} // has room for one element; tells the dispatcher to look at the queue
	ctx        context.Context
	cancel     context.CancelFunc
	tasks      sync.WaitGroup

	clientMu sync.Mutex // guards client
	client   *client    // nil until the policy's files have been read
}

func startWorker(c *Config, p *policy.Policy) *worker {
	w := &worker{config: c, started: time.Now(), table: newTable(c.MaxKeys), wake: make(chan struct{}, 1)}
	w.health.log = c.Log
	w.policy.Store(p)
	w.feedStart.Store(int64(longAgo))
	w.lateSince.Store(int64(never))
	w.ctx, w.cancel = context.WithCancel(context.Background())
	w.tasks.Go(newDispatcher(w).run)
	w.followFeed(p.KeyLookup().ChangesURL)
	if c.Members != nil {
		w.wantCopies = make(chan *search, 2*maxSearches)
		w.tasks.Go(w.copyMembers)
	}
	if c.WatchPolicy {
		w.policyChanged = make(chan struct{}, 1)
		w.tasks.Go(w.watchPolicy)
	}
	return w
}

func (w *worker) setPolicy(p *policy.Policy) {
	old := w.policy.Swap(p)
	if !SameConnection(old.KeyLookup(), p.KeyLookup()) {
		w.setClient(nil)
	}
	if p != old {
		if removed := removedNames(p); removed != "" {
			w.config.Log.Warn("the policy no longer has some tiers, and looked-up customers keep their last definition only until a restart. "+
				"After that they get 503, so move them to other tiers first, or restore the tiers", "tiers", removed)
		}
		w.removed.follow(w, p)
	}
	select {
	case w.policyChanged <- struct{}{}:
	default:
	}
	w.followFeed(p.KeyLookup().ChangesURL)
	if w.feed.Load() != nil { // entries of the feed may have been invalid only under the old policy
		w.wantRecheck.Store(true)
	}
	w.signal()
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
		w.client.closeIdleConnections()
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
