package decide

import (
	"context"
	"hash/maphash"
	"log/slog"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	grpcpeer "google.golang.org/grpc/peer"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/internal/rpcerror"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/metrics"
)

// admit blocks until the node has time for the call's items, or returns the error of a rejection.
func (c *Call) admit(items []Item) error {
	if c.followUp {
		return nil
	}
	r := admission.Claim(c.ctx)
	if r == nil {
		return nil
	}
	if !r.IsSubmitted() {
		r.Acquires = len(items) > 0 && items[0].Run != nil
		c.service.Admission.Submit(r, len(items), 0, c.service.Admission.Now())
	}
	report, denied := c.isEssential(r, items)
	if c.Await(r) || report {
		return nil
	}
	// At the start of a flood, the key is first denied while the call waits. The key may also have room
	// again, so an expired call must not be decided.
	if (denied || c.hasDeniedKey(items)) && !r.IsExpired(time.Now()) {
		return nil
	}
	if r.WasPaused() {
		return Stale()
	}
	c.CountRefusal(len(items))
	return errRejected
}

// rejectIfOverloaded is for a single call that has run out of time with nothing counted. On an
// overloaded node that is a rejection too, or callers would take it for an outage and retry.
func (c *Call) rejectIfOverloaded() bool {
	if !c.rejected && c.list == "" && c.isOnOverloadedNode() {
		c.CountRefusal(1)
	}
	return c.rejected && c.list == ""
}

func (c *Call) isOnOverloadedNode() bool {
	return c.request != nil && c.service.Admission.IsOverloaded()
}

// Await blocks until the call may start, and returns false if it is rejected. Only a port that
// submits a batch before parsing it needs to call Await.
func (c *Call) Await(r *admission.Request) bool {
	if c.request = r; !r.FoundBusy() {
		return r.Wait()
	}
	c.Deadline() // fixes it, while the call's beginning is still the present
	admitted := r.Wait()
	c.now, c.wall = c.service.Clock() // units count from when they are admitted
	return admitted
}

// isEssential returns the reasons to decide a call even if it is rejected, and tells its flow. Nobody
// would repeat the report of a cost, and a gateway that fails open would let a flooding key pass.
func (c *Call) isEssential(r *admission.Request, items []Item) (report, denied bool) {
	denied = r.FoundBusy() && c.hasDeniedKey(items)
	for i := 0; i < len(items) && len(items) < cluster.TurnCalls; i++ {
		report = report || items[i].MayBeReport
	}
	if report {
		r.Flow.NoteReport(r.Arrived)
	}
	if r.FoundBusy() {
		r.Flow.NoteKey(denied)
	}
	return report, denied
}

// hasDeniedKey reports whether a small call checks a key that was just denied.
func (c *Call) hasDeniedKey(items []Item) bool {
	for i := 0; i < len(items) && len(items) < cluster.TurnCalls; i++ {
		if items[i].Run == nil && c.service.denied.has(&items[i], c.wall) {
			return true
		}
	}
	return false
}

// noteDenials remembers the denied items of a small call. An idle node does that too, because in a
// sudden surge none of a flooding key's calls may get through the queue.
func (c *Call) noteDenials(items []Item, results []Result) {
	if c.request == nil || len(items) >= cluster.TurnCalls {
		return
	}
	for i := range items {
		if r := &results[i]; r.Err == nil && r.Lease == nil && r.Reason != limiter.ReasonNone && !r.Allowed {
			c.service.denied.add(&items[i], c.wall)
		}
	}
}

// deniedKeys has the keys that were denied in this second or the last. A key can displace another,
// which a flooding key gets over with its next denial.
type deniedKeys struct {
	seed  maphash.Seed
	slots [1024]atomic.Uint64 // a key's hash plus the Unix time of its denial
}

func (d *deniedKeys) find(item *Item) (slot *atomic.Uint64, hash uint64) {
	if item.Rule != nil {
		hash = maphash.Comparable(d.seed, item.Rule.Key)
	} else {
		hash = maphash.String(d.seed, item.Key)
	}
	return &d.slots[hash%uint64(len(d.slots))], hash
}

func (d *deniedKeys) add(item *Item, now time.Time) {
	slot, hash := d.find(item)
	// In a flood, a write for each call would make the processors compete for the slot.
	if entry := hash + uint64(now.Unix()); slot.Load() != entry {
		slot.Store(entry)
	}
}

func (d *deniedKeys) has(item *Item, now time.Time) bool {
	slot, hash := d.find(item)
	age := int64(hash + uint64(now.Unix()) - slot.Load())
	return -1 <= age && age <= 1 // another call may have read the clock later than this one
}

// errRejected is the error of a rejected call. It is made once, because that takes longer than a check.
var errRejected = rpcerror.OverloadedWithoutDelay()

// IsRejection reports whether a call failed with err because a node is overloaded. It is much faster
// than reading the error's details.
func IsRejection(err error) bool {
	return err == errRejected //nolint:errorlint // errors.Is would compare the details
}

// Reject counts a call that a port rejects before it begins, and returns the error for its caller.
func (s *Service) Reject(ctx context.Context, method metrics.Method, now time.Time) error {
	stripe := metrics.AnyStripe()
	s.Metrics.Called(stripe, method, codes.Unavailable, 0)
	if list, _, _ := listOf(method); list != "" {
		s.Metrics.Part(stripe, method, codes.Unavailable).Add(1) // it has at least one item
	}
	s.countRejection(ctx, method, now)
	return errRejected
}

// MustDecide reports whether a single call for key is decided even if it is rejected.
func (s *Service) MustDecide(r *admission.Request, key string) bool {
	return s.denied.has(&Item{Key: key}, s.Now()) && !r.IsStale(s.Admission.Now())
}

// RejectEarly reports whether a port should respond to a rejected single call for key without parsing
// it, and counts the rejection. Otherwise the call's handler must run as usual.
func (s *Service) RejectEarly(r *admission.Request, method metrics.Method, key string) bool {
	if s.MustDecide(r, key) || r.WasPaused() {
		return false
	}
	_ = s.Reject(r.Context, method, s.Admission.Now())
	return true
}

// CountRefusal counts the call as one that the node had no time for, wholly or in part. checks is
// how many items it has. It does not end the call.
func (c *Call) CountRefusal(checks int) {
	if c.list != "" {
		c.items = checks
	}
	c.rejected = true
	c.service.countRejection(c.ctx, c.method, c.wall)
}

// Rejected reports whether CountRefusal was called.
func (c *Call) Rejected() bool { return c.rejected }

// countRejection also logs the client's address now and then. On an overloaded node, that is most
// often the client that sends too much.
func (s *Service) countRejection(ctx context.Context, method metrics.Method, now time.Time) {
	s.Metrics.Refused(method)
	events := s.refusalLines.Count(now, refusalEvery)
	if events == 0 {
		return
	}
	attrs := []slog.Attr{slog.String("call", method.String())}
	if client, ok := grpcpeer.FromContext(ctx); ok {
		attrs = append(attrs, slog.String("client", client.Addr.String()))
	}
	what := "calls"
	if method == metrics.CheckBatch || method == metrics.CheckStream {
		what = "batches"
	}
	s.Log.LogAttrs(ctx, slog.LevelWarn, "rejecting "+what+" because the responses would arrive too late: "+
		"run sluice status to see whether a node is slow or overloaded",
		append(attrs, slog.Int64("more", events-1))...)
}
