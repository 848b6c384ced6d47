package cluster

import (
	"context"
	"log/slog"
	"time"

	"github.com/overten/sluice/cluster/ring"
	"github.com/overten/sluice/internal/throttle"
	"github.com/overten/sluice/limiter"
)

// viewChange returns the attributes of the log's line about a new view. old is nil before the first.
func viewChange(old, view *ring.View) []any {
	var joined, left []string
	var before []ring.Member
	moved := 0
	if old != nil {
		before = old.Members()
		for p := range view.Partitions() {
			if old.Owner(p) != view.Owner(p) {
				moved++
			}
		}
		for _, m := range before {
			if now, ok := view.Member(m.Name); !ok || now.Boot != m.Boot {
				left = append(left, m.Name)
			}
		}
	}
	for _, m := range view.Members() {
		if old == nil {
			joined = append(joined, m.Name)
		} else if was, ok := old.Member(m.Name); !ok || was.Boot != m.Boot {
			joined = append(joined, m.Name)
		}
	}
	return []any{
		"view", viewID(view.ID()), "members", len(view.Members()), "was", len(before), "joined", joined, "left", left, "partitions_moved", moved,
	}
}

// losses logs which partitions this node has begun to hold without a handover: many in one line, at most once a second.
type losses struct {
	next                            limiter.Instant // no line before
	promoted, begun, lost, bypassed uint64          // the counts of the last line
}

const lossesEvery = time.Second

// log logs what has changed since the last line. The counts are since the node's start: promoted are partitions that continue from
// this node's copies, begun those that began without any count, lost those of begun that had counts before, and bypassed those that other
// nodes began without the counts on this node's disk.
func (l *losses) log(log *slog.Logger, promoted, begun, lost, bypassed uint64, now limiter.Instant) {
	if now < l.next {
		return
	}
	l.next = now.Add(lossesEvery)
	if promoted > l.promoted {
		log.Warn("partitions go on from this node's copies, as their holders are gone", "partitions", promoted-l.promoted)
	}
	if fresh, before := begun-lost, l.begun-l.lost; fresh > before {
		log.Info("counting begins: no node has counts of these partitions, as after a first start or a restart of all nodes", "partitions", fresh-before)
	}
	if lost > l.lost {
		log.Warn("partitions begin with nothing, as both nodes with their counts have died or are cut off", "partitions", lost-l.lost)
	}
	if bypassed > l.bypassed {
		log.Warn("counts on this node's disk are dropped, as other nodes have begun without them: after a stop of all nodes, start all within --bootstrap-after", "partitions", bypassed-l.bypassed)
	}
	l.promoted, l.begun, l.lost, l.bypassed = promoted, begun, lost, bypassed
}

// rejections logs whose data about a partition the table cannot read: of each node one line a minute.
type rejections struct{ lines throttle.Set }

const rejectionsEvery = time.Minute

// log logs err, the table's for what the node from sent about p, unless that node had a line within the last minute.
func (r *rejections) log(log *slog.Logger, p limiter.PartitionID, from string, err error, now time.Time) {
	if r.lines.Count(from, "", now, rejectionsEvery) > 0 {
		log.Warn("what a node sent of a partition cannot be taken, and will come again", "node", from, "partition", p, "error", err)
	}
}

// partitionLog returns a function that logs each step of a partition, of which there are many. It is nil unless the log has debug
// lines, so that the machine need not describe them.
func (n *Node) partitionLog() func(p limiter.PartitionID, what string) {
	if !n.Log.Enabled(context.Background(), slog.LevelDebug) {
		return nil
	}
	return func(p limiter.PartitionID, what string) {
		n.Log.LogAttrs(context.Background(), slog.LevelDebug, "partition", slog.Int("partition", int(p)), slog.String("turn", what))
	}
}
