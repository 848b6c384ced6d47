package gateway

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/overten/sluice/bench/internal/audit"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// Evidence is what an audit has found. Whether that is within the bounds is for others to say.
type Evidence struct {
	Keys      []KeyEvidence
	Customers []KeyEvidence // with quotas
	Leases    Leases
	Problems  []string // what the cluster has failed to do during the audit
}

// KeyEvidence is what an audit has found of one key.
type KeyEvidence struct {
	audit.Finding
	Name          string
	Calls         []audit.Call
	Before, After Sight // by the last Locate, and in the end
	Orphan        bool  // its holder and all its copies were lost together
}

// Audit asks for each key until it is denied, so that whatever was forgotten or counted twice shows. Then it compares all answers
// with what the nodes have counted, and releases all leases. Run must have returned. c and nodes must reach only nodes that answer.
// The error says that the nodes could not be asked for their counts.
func (l *Load) Audit(ctx context.Context, c *Circle, nodes []adminv1.AdminServiceClient) (e Evidence, err error) {
	if l.workers != nil {
		if err := l.auditReservations(ctx, c, nodes, &e); err != nil {
			return e, err
		}
	}
	if l.customers != nil {
		if e.Customers, err = l.customers.audit(ctx, c, nodes, l.faults); err != nil {
			return e, err
		}
	}
	e.note(l.Drain(ctx, c))
	l.runs.Circle = c
	e.Leases, err = l.runs.Count(ctx, nodes[0])
	e.note(err)
	after, err := l.Inspect(ctx, nodes)
	if err != nil {
		return e, err
	}
	noteMoves(l.faults.Moves, l.located, after)
	rule := audit.Rule{Limit: Limit, Window: l.config.Window, Late: l.late()}
	for k, key := range l.byKey(rule.Judge(l.Log.Tries(), l.Log.Calls(), countsOf(after), l.faults), after) {
		key.Before, key.Orphan = l.located[k], l.orphans[k]
		e.Keys = append(e.Keys, key)
	}
	return e, nil
}

// auditReservations adds to e what the workers' keys were allowed and count. Then it waits for a window of silence, after which
// each key must have its whole limit.
func (l *Load) auditReservations(ctx context.Context, c *Circle, nodes []adminv1.AdminServiceClient, e *Evidence) error {
	w := l.workers
	after, err := w.Inspect(ctx, nodes)
	if err != nil {
		return err
	}
	rule := audit.Rule{Limit: reservedLimit, Window: reservedWindow, Late: l.late()}
	e.Keys = w.byKey(rule.JudgeReservations(l.reserved, countsOf(after)), after)
	if err := Wait(ctx, rule.Window+rule.Late); err != nil {
		return err
	}
	e.note(w.Fill(ctx, c, slices.Repeat([]uint32{reservedLimit}, reservedKeys)))
	return nil
}

// late returns by how much a unit may leave its window late. Workers run while keys move again and again, and each move delays
// units by as long as the quickest message took between nodes that have just met. On a busy machine that is more than maxLate, but
// no message took longer than the workers' longest call.
func (l *Load) late() time.Duration {
	late := maxLate
	if l.workers != nil {
		for _, call := range l.workers.Log.Calls() {
			late = max(late, call.Ended-call.Began)
		}
	}
	return late
}

// note adds err to the problems, unless it is nil.
func (e *Evidence) note(err error) {
	if err != nil {
		e.Problems = append(e.Problems, err.Error())
	}
}

func countsOf(sights []Sight) (counts []audit.Count) {
	for _, s := range sights {
		counts = append(counts, s.Count)
	}
	return counts
}

// byKey joins findings and after, which have an entry for each key of d, with the keys' names and the gateways' calls.
func (d *Desk) byKey(findings []audit.Finding, after []Sight) (keys []KeyEvidence) {
	for k, f := range findings {
		keys = append(keys, KeyEvidence{Finding: f, Name: d.Keys.Names[k], After: after[k]})
	}
	for _, c := range d.Log.Calls() {
		if c.Group != Bulk {
			keys[c.Key].Calls = append(keys[c.Key].Calls, c)
		}
	}
	return keys
}

// timelineKeys is how many keys a timeline has at most.
const timelineKeys = 20

// WriteTimeline writes all tries and reservations of keys with findings, by the time of day as the nodes' logs have it.
func (l *Load) WriteTimeline(w io.Writer, keys []KeyEvidence) {
	keys = slices.DeleteFunc(slices.Clone(keys), func(k KeyEvidence) bool { return k.Over+k.Early+k.Uncounted+k.Overcounted == 0 })
	// After a restart most keys have early denials, which must not crowd out the worse findings.
	severity := func(k KeyEvidence) int { return int(k.Over + k.Denied + k.Uncounted + k.Overcounted) }
	slices.SortStableFunc(keys, func(a, b KeyEvidence) int { return severity(b) - severity(a) })
	origin := time.Now().Add(-l.Log.Now())
	clock := func(at time.Duration) string {
		if at == audit.Never {
			return "never"
		}
		return origin.Add(at).Format(ClockFormat)
	}
	for _, k := range keys[:min(timelineKeys, len(keys))] {
		fmt.Fprintf(w, "\n%s %+v\n  before: %v\n  after: %v\n", k.Name, k.Finding, k.Before, k.After)
		for _, t := range l.Log.Tries() {
			if l.Keys.Names[t.Key] == k.Name {
				fmt.Fprintf(w, "  %s to %s: %d units at %s %v, degraded: %v, idempotency key: %q\n",
					clock(t.Sent), clock(t.Answered), t.Units, t.Node, t.Outcome, t.Degraded, t.IdempotencyKey)
			}
		}
		for _, r := range l.reserved {
			if l.workers.Keys.Names[r.Key] != k.Name {
				continue
			}
			fmt.Fprintf(w, "  %s to %s: %d units %v\n", clock(r.Began), clock(r.Ended), r.Units, r.Outcome)
			if s := r.Settlement; s != nil {
				fmt.Fprintf(w, "    %s to %s: cost %d, failed: %v\n", clock(s.Began), clock(s.Ended), s.Cost, s.Failed)
			}
		}
	}
}
