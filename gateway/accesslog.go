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
	UpstreamID   string        `json:"upstream_request_id,omitempty"`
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

// accessLine returns the request's line in the access log.
func (s *summary) accessLine() []byte {
	in, m := s.in, s.match
	e := accessEntry{
		Time: logTime(in.begun), RequestID: in.id, Method: logMethod(in.http.Method), Route: m.rule.Pattern,
		Status: s.out.status, GRPCStatus: in.grpcStatusIn(s.out.conn.Header()), Error: s.out.errorCode, Aborted: s.aborted,
		DurationMS: float64(time.Since(in.begun).Microseconds()) / 1000,
		DeniedBy:   s.deniedBy(), WouldDenyBy: s.decision.wouldDenyBy,
	}
	if id := s.out.upstreamID; contract.ValidRequestID(id) && !in.revealsKey(id) {
		e.UpstreamID = id
	}
	s.describeCaller(&e)
	if m.inspector != nil {
		e.inspection = m.inspector.describe()
	}
	s.describeCharge(&e)
	s.describeWouldDeny(&e)
	line, _ := json.Marshal(&e) // can't fail: strings and finite numbers
	return append(line, '\n')
}

func (s *summary) describeCaller(e *accessEntry) {
	c := &s.match.caller
	if c.Anonymous {
		e.Address = c.Key
		return
	}
	hash := sha256.Sum256([]byte(c.Key))
	e.KeySHA256, e.Customer = hex.EncodeToString(hash[:]), cmp.Or(c.lookedUpName, s.in.rules.Policy.KeyName(hash))
	e.Organization = c.Organization.Name
}

func (s *summary) describeCharge(e *accessEntry) {
	r := s.receipt
	e.Units = map[string]uint32{contract.Requests: 0}
	if len(r.charges) > 0 {
		e.Admitted, e.Units = logTime(r.admitted), r.charges[0].Units
	}
	if e.Organization != "" { // nothing was counted, or the key has only its organization's limits
		e.OrganizationUnits = e.Units
	}
	if len(r.charges) > 1 && s.match.caller.Shared.Tier != nil {
		e.OrganizationUnits = r.charges[1].Units
	}
	switch {
	case s.in.rules.LimitingOff:
		e.Charge = "limiting_off"
	case s.decision.undecided:
		e.Charge = "undecided"
	case r.unconfirmed:
		e.Charge = "unconfirmed"
	default:
		e.Charge = "confirmed"
	}
}

func (s *summary) describeWouldDeny(e *accessEntry) {
	w := s.decision.wouldDeny
	if w == nil {
		return
	}
	e.WouldDeny, e.WouldDenySubject = w.Reason.String(), "key"
	if w.Subject == client.OrganizationSubject {
		e.WouldDenySubject = "organization"
	}
	if by := s.decision.wouldDenyBy; by != nil && (by.Subject == subjectAlso || by.Subject == "address" && !s.match.caller.Anonymous) {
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
