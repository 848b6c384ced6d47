package gateway

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/internal/logging/logwriter"
	"github.com/overten/sluice/limiter/contract"
)

// OpenAccessLog makes the gateway write a line of JSON for each request: to the file at path, or to
// stdout if path is "-". Call it before Serve, and call closeLog after Serve has returned.
func (g *Gateway) OpenAccessLog(path string, stdout io.Writer) (closeLog func(), err error) {
	hooks := logwriter.Hooks{
		Dropped: func(lines int, cause error) {
			g.metrics.AccessLogDropped(lines)
			g.droppedLines.Add(int64(lines))
			g.warn("dropping access log lines: check the disk that --access-log writes to, or the process that reads the pipe", "error", cause.Error())
		},
		ReopenFailed: func(err error) {
			g.warn("cannot reopen the access log, so lines still go to the rotated file: give the gateway's user write access to --access-log", "error", err.Error())
		},
	}
	if path == "-" {
		g.accessLog = logwriter.NewAccessLog(stdout, hooks)
	} else if g.accessLog, err = logwriter.OpenAccessLog(path, hooks); err != nil {
		return nil, err
	}
	return func() {
		g.accessLog.Close()
		if n := g.droppedLines.Load(); n > 0 { // the metric may not be collected again
			g.log.Warn("the access log is incomplete", "dropped_lines", n)
		}
	}, nil
}

// An accessEntry is a line of the access log. Of the client's own text it has only the request id
// and what an inspector adds, as anything else may contain an API key or private data.
type accessEntry struct {
	Time         string        `json:"time"`
	RequestID    string        `json:"request_id"`
	Customer     string        `json:"customer,omitempty"`
	KeySHA256    string        `json:"key_sha256,omitempty"`
	Address      string        `json:"address,omitempty"`
	Organization string        `json:"organization,omitempty"`
	Method       string        `json:"method"`
	Route        string        `json:"route"`
	Status       int           `json:"status"`
	GRPCStatus   *uint64       `json:"grpc_status,omitempty"`
	Error        contract.Code `json:"error,omitempty"`
	Aborted      bool          `json:"aborted,omitempty"`
	DurationMS   float64       `json:"duration_ms"`

	DeniedBy         *denial `json:"denied_by,omitempty"`
	WouldDeny        string  `json:"would_deny,omitempty"`
	WouldDenySubject string  `json:"would_deny_subject,omitempty"`
	WouldDenyBy      *denial `json:"would_deny_by,omitempty"`

	inspection

	Admitted          string            `json:"admitted,omitempty"`
	Units             map[string]uint32 `json:"units"`
	OrganizationUnits map[string]uint32 `json:"organization_units,omitempty"`
	Charge            string            `json:"charge"`
}

// A receipt is what the nodes have counted for a request. It is kept only for the access log.
type receipt struct {
	admitted    time.Time
	charges     []admit.Charge // of the key, its organization and the items; nil: nothing was counted
	unconfirmed bool           // the nodes may count something else
	wouldDeny   *client.WouldDeny

	deniedBy, wouldDenyBy *denial // see noteDenial
}

// noteCharges must be called with the result of admit.Admit, after x.ticket is set.
func (x *exchange) noteCharges(v *admit.Verdict) {
	if x.gateway.accessLog == nil {
		return
	}
	r := &x.receipt
	r.admitted, r.charges = time.Now(), v.Charges(x.ticket)
}

// noteSettlement must be called with the result of the ticket's Settle.
func (x *exchange) noteSettlement(t *admit.Ticket, err error) {
	if r := &x.receipt; r.charges != nil && !t.Amend(r.charges, x.writer.Status(), err) {
		r.unconfirmed = true
	}
}

// writeAccessLog queues the line for a request that has ended and is settled.
func (x *exchange) writeAccessLog(aborted bool) {
	if x.gateway.accessLog == nil {
		return
	}
	e := accessEntry{
		Time: logTime(x.begun), RequestID: x.id, Method: logMethod(x.request.Method), Route: x.route.Pattern,
		Status: x.status, GRPCStatus: x.grpcStatus(), Error: x.refusal, Aborted: aborted, DurationMS: float64(time.Since(x.begun).Microseconds()) / 1000,
	}
	x.describeCaller(&e)
	if x.inspector != nil {
		e.inspection = x.inspector.describe()
	}
	x.describeCharge(&e)
	x.describeWouldDeny(&e)
	e.DeniedBy, e.WouldDenyBy = x.deniedBy(), x.receipt.wouldDenyBy
	line, _ := json.Marshal(&e) // can't fail: strings and finite numbers
	x.gateway.accessLog.Add(append(line, '\n'))
}

func (x *exchange) describeCaller(e *accessEntry) {
	c := &x.caller
	if c.address {
		e.Address = c.key
		return
	}
	hash := sha256.Sum256([]byte(c.key))
	e.KeySHA256, e.Customer = hex.EncodeToString(hash[:]), cmp.Or(x.lookedUpName, x.rules.Policy.KeyName(hash))
	e.Organization = c.Organization.Name
}

func (x *exchange) describeCharge(e *accessEntry) {
	r := &x.receipt
	e.Units = map[string]uint32{contract.Requests: 0}
	if len(r.charges) > 0 {
		e.Admitted, e.Units = logTime(r.admitted), r.charges[0].Units
	}
	if e.Organization != "" { // nothing was counted, or the key has only its organization's limits
		e.OrganizationUnits = e.Units
	}
	if len(r.charges) > 1 && x.caller.shared.tier != nil {
		e.OrganizationUnits = r.charges[1].Units
	}
	switch {
	case x.rules.LimitingOff:
		e.Charge = "limiting_off"
	case x.undecided:
		e.Charge = "undecided"
	case r.unconfirmed:
		e.Charge = "unconfirmed"
	default:
		e.Charge = "confirmed"
	}
}

func (x *exchange) describeWouldDeny(e *accessEntry) {
	w := x.receipt.wouldDeny
	if w == nil {
		return
	}
	e.WouldDeny, e.WouldDenySubject = w.Reason.String(), "key"
	if w.Subject == client.OrganizationSubject {
		e.WouldDenySubject = "organization"
	}
	if by := x.receipt.wouldDenyBy; by != nil && (by.Subject == subjectAlso || by.Subject == "address" && !x.caller.address) {
		e.WouldDenySubject = by.Subject
	}
}

// logTime has a fixed width, so that times can be compared as text.
func logTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// logMethod returns a standard method as it is. Any other could be a key.
func logMethod(method string) string {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete,
		http.MethodOptions, http.MethodConnect, http.MethodTrace:
		return method
	}
	return "OTHER"
}
