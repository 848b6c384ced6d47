package cluster

import (
	"context"

	"github.com/overten/sluice/cluster/operator"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// ReadUsage implements peer.UsageHandler.
func (r *responder) ReadUsage(queries []limiter.UsageQuery) []peer.Result[limiter.KeyUsage] {
	results := peer.Failed[limiter.KeyUsage](len(queries), errNotHeld)
	for i, q := range queries {
		if r.mayServe(q.Key.Partition) {
			results[i].Value, results[i].Err = r.table.Usage(q, r.config.Clock())
		}
	}
	return results
}

// SetUsage implements peer.UsageHandler.
func (r *responder) SetUsage(ctx context.Context, updates []limiter.UsageUpdate) []peer.Result[limiter.UsageChange] {
	results := peer.Failed[limiter.UsageChange](len(updates), errNotHeld)
	var calls []*peer.Call // one for each count that was set
	var places []int
	began := r.config.Clock()
	for i, u := range updates {
		if !r.mayServe(u.Key.Partition) || ctx.Err() != nil {
			continue
		}
		if results[i].Value, results[i].Err = r.table.SetUsage(u, r.config.Clock()); results[i].Err == nil && !u.DryRun {
			calls, places = append(calls, &peer.Call{Key: u.Key, Deadline: began.Add(operator.HolderWait)}), append(places, i)
		}
	}
	if len(calls) == 0 {
		return results
	}
	answers := make([]peer.Answer, len(calls))
	r.awaitCopies(ctx, calls, answers, began)
	for j, i := range places {
		if answers[j].Unknown {
			results[i].Err = peer.ErrUnconfirmed
		}
	}
	return results
}

// LateDisks implements peer.UsageHandler.
func (r *responder) LateDisks() (late peer.LateDisks) {
	r.do(func(m *ownership.Machine, _ limiter.Instant) {
		_, late.Missing = m.IncompletePartitions()
		late.Offering = m.OffersHits()
	})
	return late
}

// acceptOwnCounts is this node's part of operator.Operator.AcceptCounts. It also ends the node's reports of the losses so far.
func (r *responder) acceptOwnCounts() (accepted []limiter.PartitionID) {
	r.do(func(m *ownership.Machine, now limiter.Instant) {
		accepted = m.AcceptCounts(now)
		r.reporter.acceptLossesLocked(m)
	})
	r.config.Log.Info("an operator accepted the counts", "partitions", len(accepted))
	return accepted
}
