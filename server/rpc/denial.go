package rpc

import (
	"cmp"
	"context"
	"crypto/sha256"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/metrics"
)

// denialEvery is the time between two log lines about denials of one tier for one reason.
const denialEvery = time.Second

// loggedReasons is a power of two, so that a newer node's reason is in range too.
const loggedReasons = 16

var _ [loggedReasons - limiter.Reasons]struct{} // if this does not compile, double loggedReasons

// denials limits how often the log has a line about a tier's denials. Metrics count them anyway, so that a denial costs one
// atomic load here.
type denials struct {
	tier string
	by   [loggedReasons]struct {
		next   atomic.Int64  // limiter.Instant: no line before
		logged atomic.Uint64 // how many of the counted denials were in a line's number
	}
}

// newDenials returns the denials of a tier. Those that counts has already will be in no line.
func newDenials(tier string, counts *metrics.Tier) *denials {
	d := &denials{tier: tier}
	for why := range d.by {
		d.by[why].logged.Store(counts.Denials(limiter.Reason(why)))
	}
	return d
}

// due reports whether the log gets a line about a denial. Then the caller must log it: the next line is due denialEvery later.
func (d *denials) due(why limiter.Reason, now limiter.Instant) bool {
	next := &d.by[int(why)%len(d.by)].next
	at := next.Load()
	return int64(now) >= at && next.CompareAndSwap(at, int64(now.Add(denialEvery)))
}

// denial has the details of a denial for the log.
type denial struct {
	reason    limiter.Reason
	wait      time.Duration     // 0: no wait helps
	run, task string            // their ids; "" for a check
	key       limiter.Identity  // zero if the policy refuses the key
	listed    [sha256.Size]byte // the key's hash in the directory; zero if it has none
}

// logDenial logs a denial that was due, of the tier that was counted last, with the number of denials since the last line. Those that
// are counted at the same moment may be in the next line's number.
func (c *counting) logDenial(d *denial) {
	logged := &c.of.denials.by[int(d.reason)%len(c.of.denials.by)].logged
	c.tally.Flush()
	counted := c.of.counts.Denials(d.reason)
	attrs := make([]slog.Attr, 0, 8)
	attrs = append(attrs, slog.String("call", c.method.String()), slog.String("tier", c.of.denials.tier),
		slog.String("reason", sluicev1.Reason(d.reason).String()))
	if d.wait > 0 {
		attrs = append(attrs, slog.Duration("retry_after", d.wait))
	}
	name := cmp.Or(c.rules.policy.KeyName(d.listed), c.rules.names.Name(d.key))
	for _, id := range [...]struct{ name, value string }{{"name", name}, {"request_id", c.loggedID()}, {"run_id", d.run}, {"task_id", d.task}} {
		if id.value != "" {
			attrs = append(attrs, slog.String(id.name, id.value))
		}
	}
	attrs = append(attrs, slog.Int64("denials", max(1, int64(counted-logged.Swap(counted)))))
	c.log.LogAttrs(context.Background(), slog.LevelInfo, "denied", attrs...)
}
