package client

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"time"
)

// Requests have raw API keys, which must not be logged: LogValue, String and Format leave them out.

// LogValue returns the request without its key. But the request as JSON has its key, so that it can be stored: do not
// log a slice or struct of requests by slog's JSONHandler.
func (r CheckRequest) LogValue() slog.Value {
	return logGroup("meters", r.Meters.text, slog.String("tier", r.tier()), slog.Uint64("cost", unitsOf(r.Cost, 1)))
}

// String returns the request without its key.
func (r CheckRequest) String() string { return "CheckRequest" + r.LogValue().String() }

// Format writes the request without its key, whatever the verb.
func (r CheckRequest) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, r.String()) }

// LogValue returns the request without its key. But the request as JSON has its key: do not log a slice or struct of
// requests by slog's JSONHandler.
func (r AcquireRequest) LogValue() slog.Value {
	return logRun(tierText(r.Tier, r.Limits), r.RunID, r.TaskID, r.TTL, r.Meters, slog.Uint64("request_cost", unitsOf(r.RequestCost, 0)))
}

// String returns the request without its key.
func (r AcquireRequest) String() string { return "AcquireRequest" + r.LogValue().String() }

// Format writes the request without its key, whatever the verb.
func (r AcquireRequest) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, r.String()) }

// LogValue returns the request without its key. But the request as JSON has its key: do not log a slice or struct of
// requests by slog's JSONHandler.
func (r RunRequest) LogValue() slog.Value {
	return logRun(tierText(r.Tier, r.Limits), r.ID, r.TaskID, r.TTL, r.Meters, slog.Uint64("cost", unitsOf(r.Cost, 1)))
}

// String returns the request without its key.
func (r RunRequest) String() string { return "RunRequest" + r.LogValue().String() }

// Format writes the request without its key, whatever the verb.
func (r RunRequest) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, r.String()) }

// logRun returns what all requests for runs log. ttl 0 is logged as DefaultTTL.
func logRun(tier, run, task string, ttl time.Duration, meters Meters, cost slog.Attr) slog.Value {
	return logGroup("meters", meters.text,
		slog.String("tier", tier), slog.String("run_id", run), slog.String("task_id", task),
		slog.Duration("ttl", cmp.Or(ttl, DefaultTTL)), cost,
	)
}

// logGroup returns the group of attrs, followed by an attribute with this name and text unless text is empty.
func logGroup(name, text string, attrs ...slog.Attr) slog.Value {
	if text != "" {
		attrs = append(attrs, slog.String(name, text))
	}
	return slog.GroupValue(attrs...)
}

// unitsOf returns *cost, or absent if cost is nil.
func unitsOf(cost *uint32, absent uint64) uint64 {
	if cost == nil {
		return absent
	}
	return uint64(*cost)
}

// LogValue returns the decision with its reason and exactness by name.
func (d Decision) LogValue() slog.Value {
	attrs := []slog.Attr{
		slog.Bool("allowed", d.Allowed), slog.String("reason", d.Reason.String()), slog.String("exactness", d.Exactness.String()),
		slog.Uint64("limit", uint64(d.Limit)), slog.Uint64("remaining", uint64(d.Remaining)),
		slog.Duration("reset", d.Reset), slog.Duration("retry_after", d.RetryAfter), slog.Bool("cached", d.Cached),
	}
	for _, name := range slices.Sorted(maps.Keys(d.Meters)) {
		m := d.Meters[name]
		attrs = append(attrs, slog.Group("meters."+name, "limit", m.Limit, "remaining", m.Remaining, "reset", m.Reset))
	}
	return logGroup("denied_by", d.DeniedBy, attrs...)
}

// LogValue returns the grant with its reason and exactness by name.
func (g Grant) LogValue() slog.Value {
	return logGroup("denied_by", g.Decision.DeniedBy,
		slog.Bool("granted", g.Granted), slog.Bool("joined", g.Joined), slog.String("run_id", g.Lease.RunID()),
		slog.String("reason", g.Reason.String()), slog.String("exactness", g.Exactness.String()),
		slog.Uint64("in_use", uint64(g.InUse)), slog.Uint64("limit", uint64(g.Limit)), slog.Duration("retry_after", g.RetryAfter),
	)
}

// LogValue returns the answer with its outcome, and its reason and exactness by name.
func (o Observation) LogValue() slog.Value {
	attrs := []slog.Attr{
		slog.String("outcome", o.Outcome()), slog.Bool("run", o.Run), slog.String("tier", o.Tier), slog.Bool("allowed", o.Allowed),
		slog.String("reason", o.Reason.String()), slog.String("exactness", o.Exactness.String()),
		slog.Bool("cached", o.Cached), slog.Duration("took", o.Took),
	}
	if o.Err != nil {
		attrs = append(attrs, slog.Any("error", o.Err))
	}
	return slog.GroupValue(attrs...)
}

// LogValue returns the reason's name.
func (r Reason) LogValue() slog.Value { return slog.StringValue(r.String()) }

// LogValue returns the exactness's name.
func (e Exactness) LogValue() slog.Value { return slog.StringValue(e.String()) }

// LogValue returns the policy's name.
func (p Policy) LogValue() slog.Value { return slog.StringValue(p.String()) }

// LogValue returns which limiter the client asks.
func (c *Client) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(c)) }

// LogValue returns the lease's run id, and never the lease's own id.
func (l *Lease) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(l)) }

// Format writes which limiter the client asks, whatever the verb. The client's fields have keys, and are never written.
func (c *Client) Format(f fmt.State, _ rune) {
	if c == nil {
		_, _ = io.WriteString(f, "<nil>")
		return
	}
	_, _ = io.WriteString(f, "client of "+c.target)
}

// Format writes the lease's run id, whatever the verb. It never writes the lease's own id, by which anybody could
// release it.
func (l *Lease) Format(f fmt.State, _ rune) {
	if l.isNone() {
		_, _ = io.WriteString(f, "<nil>")
		return
	}
	if l.runID == "" { // this client knows only the id
		_, _ = io.WriteString(f, "attached lease")
		return
	}
	_, _ = io.WriteString(f, "lease of run "+l.runID)
}
