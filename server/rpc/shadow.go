package rpc

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// shadows limits how often the log has a line about what shadow tiers would have denied.
type shadows struct {
	next     atomic.Int64 // limiter.Instant: no line before
	unlogged atomic.Int64 // calls since the last line
}

// shadowEvery is the time between two such lines.
const shadowEvery = time.Second

// logShadow logs that a shadow tier would have denied a call, or counts the call for the next line. call is "check" or "acquire".
func (c *counting) logShadow(call string, tier *limiter.Tier, key limiter.Key, why limiter.Reason) {
	s := &c.shadows
	next := s.next.Load()
	if int64(c.now) < next || !s.next.CompareAndSwap(next, int64(c.now.Add(shadowEvery))) {
		s.unlogged.Add(1)
		return
	}
	var name slog.Attr // a log leaves out the zero Attr
	if text := c.rules.names.Name(key.ID); text != "" {
		name = slog.String("name", text)
	}
	c.log.LogAttrs(context.Background(), slog.LevelInfo, "a shadow tier would have denied", slog.String("call", call),
		slog.String("tier", tier.Name()), slog.String("reason", sluicev1.Reason(why).String()),
		slog.String("identity", key.ID.String()), name, slog.Int64("more", s.unlogged.Swap(0)))
}
