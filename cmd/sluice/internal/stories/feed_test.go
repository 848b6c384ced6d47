package stories

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/customer/lookup/lookuptest"
)

// This file has what differs when a story runs with the feed of changes.

const (
	feedTTL      = time.Hour       // outlasts every story, so no refresh can stand in for the feed
	feedDeadline = 2 * time.Second // by when a change must hold
	pollInterval = 500 * time.Millisecond
)

// lookupSettings returns the fields of key_lookup that depend on whether there is a feed.
func (w *world) lookupSettings() string {
	if w.hasFeed {
		return fmt.Sprintf("changes_url: %q, ttl: %v", lookuptest.ChangesURL(w.appURL), feedTTL)
	}
	return fmt.Sprintf("ttl: %v", lookupTTL)
}

// A pollGate holds back polls of the feed. That way every process learns of a change as late as it
// would if it had polled just before the change.
type pollGate struct{ opens atomic.Int64 } // in Unix nanoseconds

func (g *pollGate) closeFor(d time.Duration) { g.opens.Store(time.Now().Add(d).UnixNano()) }

func (g *pollGate) inFrontOf(app http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == lookuptest.ChangesURL("/keys") {
			time.Sleep(time.Until(time.Unix(0, g.opens.Load())))
		}
		app.ServeHTTP(w, r)
	}
}

// announceCustomers signs up the customers whose keys the caches get from the feed.
func (w *world) announceCustomers() {
	time.Sleep(2 * pollInterval) // every process gets the current cursor
	for _, c := range w.customers {
		c.signedUp = !w.story.beforeSignUp
	}
	w.publish()
	time.Sleep(feedDeadline)
}

// changeWhileRetrying makes a change while the customer keeps repeating a request that is denied.
// The first denial comes just before the feed reports the change, so whoever caches that denial
// keeps it for as long as possible. The step ends at the deadline, by which one retry must pass.
type changeWhileRetrying struct {
	edit change
	want passes
}

func (s changeWhileRetrying) play(w *world) {
	const interval = 50 * time.Millisecond
	deadline := time.Now().Add(feedDeadline)
	s.edit.commit(w)
	time.Sleep(pollInterval - interval)
	w.each(func(c *customer) error {
		for {
			got, err := c.send(w.T.Context(), c.request(plain, first, ""))
			if err != nil {
				return err
			}
			if got.status == http.StatusOK || time.Until(deadline) < interval {
				return s.want.check(c, plain, got.visible)
			}
			time.Sleep(interval)
		}
	})
	time.Sleep(time.Until(deadline))
}

// outage has a handler respond to all lookups and polls in place of the application. With nil the
// application is back.
type outage http.HandlerFunc

func (h outage) play(w *world) {
	w.App.Override(http.HandlerFunc(h))
	w.App.OverrideFeed(http.HandlerFunc(h))
}

// expireCursors has the application delete its log of changes.
type expireCursors struct{}

func (expireCursors) play(w *world) { w.App.ExpireCursors() }
