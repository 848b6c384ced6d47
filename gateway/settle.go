package gateway

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// A bill has the slots and reservations that a request holds, until it is settled.
type bill struct {
	in         *request
	ticket     *admit.Ticket // of a run or reservation; nil once it is settled
	precaution bool          // the request has a lease only so that it can be refunded
	settled    bool
	receipt    receipt
}

// A receipt is what the nodes have counted for a request. It is kept only for the access log.
type receipt struct {
	admitted    time.Time
	charges     []admit.Charge // of the key, its organization and the items; nil: nothing was counted
	unconfirmed bool           // the nodes may count something else
}

// A delivery says what has become of a request so far, which decides what it costs.
type delivery struct {
	reached        bool // the upstream may have seen the request; known only with a ticket or an inspector
	upstreamStatus int  // 0 unless the upstream has responded
	grpcFailed     bool // the upstream has sent a gRPC status other than OK
	brokeOff       bool // the upstream has broken off its response, or has been too slow to finish it
	timedOut       bool // the sync ceiling was reached
	clientLeft     bool // or the gateway has cut the connection off

	// These ignore a status that a template has chosen.
	status        int // of the response to the client; 0: there is none yet
	writtenStatus int // that has been sent
}

// open takes the results of admit.Admit.
func (b *bill) open(v *admit.Verdict, ticket *admit.Ticket) {
	b.ticket = ticket
	if b.in.gateway.accessLog != nil {
		b.receipt = receipt{admitted: time.Now(), charges: v.Charges()}
	}
}

// upstreamsLease returns the ID of the lease that the upstream may renew and release, or "".
func (b *bill) upstreamsLease() string {
	if b.precaution || b.ticket.IsOnlyForCharge() {
		return ""
	}
	return b.ticket.Lease().ID()
}

// readAmounts notes the real amounts that h, the upstream's header or trailer, reports for a request on this route.
func (b *bill) readAmounts(h http.Header, rule *route.Rule) {
	if units, ok := b.reported(h, rule.CostFrom.Header); ok {
		b.ticket.SetCost(units)
	}
	for meter, from := range rule.MetersFrom {
		if units, ok := b.reported(h, from.Header); ok {
			b.ticket.SetMeter(meter, units)
		}
	}
}

// reported returns the last value of a header, rounded up. It warns of a value that is no number from 0 to admit.MaxCost.
func (b *bill) reported(h http.Header, name string) (units uint32, ok bool) {
	values := h.Values(name)
	if len(values) == 0 { // also of a trailer that is announced and has not come yet
		return 0, false
	}
	value := strings.TrimSpace(values[len(values)-1])
	if units, ok = contract.ParseUnits(value); !ok || units > admit.MaxCost {
		value = b.in.redact(value)
		b.in.gateway.warn("the upstream reported a cost that is not a number from 0 to 1000000000, so the reserved cost stays counted",
			"request_id", b.in.id, "header", name, "value", value[:min(len(value), 40)])
		return 0, false
	}
	return units, true
}

// settle settles what the request has used, and gives up its leases. Call it once, when the cost
// and the status are known. It may wait for the nodes.
func (b *bill) settle(m *match, d delivery) {
	b.settled = true
	if m.inspector != nil {
		m.inspector.count(b.ticket, d)
	}
	ticket := b.ticket
	if ticket.Lease() == nil {
		return
	}
	b.ticket = nil
	if status, ok := b.statusForCharge(d); ok {
		ticket.Judge(status)
	}
	if !d.reached {
		cancel(ticket, m)
	}
	status := d.writtenStatus
	if b.precaution {
		status = http.StatusOK // after a 202 the lease would stay for a worker
	}
	message, err := ticket.Settle(status)
	if err != nil {
		b.in.warn(message, err)
	}
	if r := &b.receipt; r.charges != nil && !ticket.Amend(r.charges, d.writtenStatus, err) {
		r.unconfirmed = true
	}
}

// cancel notes in ticket that the upstream has never got the request.
func cancel(ticket *admit.Ticket, m *match) {
	ticket.Cancel()
	if m.rejection != nil {
		ticket.SetCost(1) // like any request that the gateway rejects
	}
}

// statusForCharge returns the status by which the setting charge judges the request. That is the
// upstream's own, even if the gateway has replaced it. An incomplete response counts like a missing
// one. statusForCharge returns false if the request is paid for anyway.
func (b *bill) statusForCharge(d delivery) (int, bool) {
	switch {
	case b.in.rules.Charge == nil:
		return 0, false
	case b.in.grpcDeadlinePassed(), d.upstreamStatus == 0 && d.clientLeft:
		return 0, false // the client has chosen not to wait, and pays for the work that it has started
	case d.grpcFailed:
		return http.StatusInternalServerError, true
	case d.brokeOff && b.in.rules.Charge.Charges(d.upstreamStatus):
		if d.timedOut {
			return http.StatusRequestTimeout, true
		}
		return http.StatusBadGateway, true
	}
	return cmp.Or(d.upstreamStatus, d.status), true
}
