package admission

import "time"

// This file has the rules by which a gateway's calls go ahead of a flood's.

const (
	// A flow is quiet if the typical excess is quietRatio times its own. The typical excess is an average
	// over about typicalCalls calls.
	quietRatio   = 4
	typicalCalls = 64

	// rejectionHalfLife is how quickly a flow's rejections are forgotten.
	rejectionHalfLife = 100 * time.Millisecond

	// Among manyFlows, an equal share may be too little for a gateway.
	manyFlows = 8
)

// demand compares how much the flows ask for.
type demand struct {
	typical float64 // the weighted excess of the flow that the average call comes from
}

// isQuiet reports whether an arriving call is small, and is a retry or from a flow that asks for much
// less than others. Work is weighted by its timeout, so that patient floods don't hold up a gateway that
// can't wait.
func (d *demand) isQuiet(r *Request, cost int, now time.Time) bool {
	weight := min(max(r.Timeout, 100*time.Millisecond), DefaultTimeout).Seconds()
	excess := float64(r.Flow.excess(now)+cost) * weight
	d.typical += (excess - d.typical) * min(float64(cost)/(typicalCalls*callCost), 1)
	return cost <= quantum && (r.Retried || !r.Flow.hasFlooded(now) && excess*quietRatio <= d.typical)
}

// excess returns how much more the flow has recently asked for than it got.
func (f *Flow) excess(now time.Time) int {
	if halvings := now.Sub(f.halvedAt) / rejectionHalfLife; halvings > 0 {
		f.rejected >>= halvings
		f.halvedAt = now
	}
	return f.backlog.cost + f.rejected
}

// isSteady reports whether a small call goes ahead of many other flows, because the node has kept up with
// its flow for some time, and until recently. That tells a gateway with a backlog from a flood.
func (q *queue) isSteady(f *Flow, cost int, now time.Time) bool {
	if q.flows.len() < manyFlows || cost > quantum {
		return false
	}
	established := !f.opened.IsZero() && f.caughtUpAt.Sub(f.opened) > 2*time.Second
	return established && !f.hasFlooded(now) && now.Sub(f.caughtUpAt) < time.Second
}

func (f *Flow) hasFlooded(now time.Time) bool { return now.Sub(f.floodedAt) < 30*time.Second }
