package gateway

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/gateway/internal/budget"
	"github.com/overten/sluice/gateway/internal/tokens"
	"github.com/overten/sluice/gateway/metrics"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/limiter/contract"
)

// This file adapts package tokens to the inspector interface. It takes from the request what token
// accounting needs, and applies the results.

// inspectors has what the inspectors of all requests share.
type inspectors struct {
	memory     *budget.Budget
	accountant *tokens.Accountant
}

func (g *Gateway) newInspectors() inspectors {
	memory := g.newBudget(metrics.Prompts, "the memory limit for prompts was reached, so the oldest prompts are being dropped")
	return inspectors{memory, tokens.NewAccountant(memory, tokens.Hooks{Warn: g.warn, Settled: g.metrics.Settled})}
}

// inspectorOf returns an inspector for a POST on a route with Usage, and otherwise nil. It returns an
// error for the client if the request would use a model without being priced.
func inspectorOf(in *request, m *match) (inspector, *contract.Error) {
	priced, isPost := in.rules.prices != nil, in.http.Method == http.MethodPost
	switch {
	case m.rule.Usage == "":
		return nil, nil
	case !isPost && priced:
		return nil, unpricedMethod(in.http)
	case !isPost, m.unlimited(in.rules) && !priced: // models are restricted even while limiting is off
		return nil, nil
	}
	return newModelCall(in, m), nil
}

// unpricedMethod returns an error if r, which is no POST, could still reach a model: through a
// WebSocket, or with a body.
func unpricedMethod(r *http.Request) *contract.Error {
	if r.ContentLength == 0 && r.Header.Get("Upgrade") == "" {
		return nil
	}
	return &contract.Error{
		Code:    contract.InvalidRequest,
		Message: "This endpoint can price only a POST, and no WebSocket or other method with a body. Please send a POST.",
	}
}

// A modelCall is the inspector of a request to a model.
type modelCall struct {
	in    *request
	match *match
	call  *tokens.Call
}

func newModelCall(in *request, m *match) *modelCall {
	rule, c := m.rule, &m.caller
	settings := tokens.Route{
		Pattern: rule.Pattern, Meter: rule.Usage, PlainMeter: rule.PlainUsage,
		MaxAnswerReservation: rule.MaxAnswerReservation, Prices: in.rules.prices,
		Unlimited: m.unlimited(in.rules), UploadTimeout: in.rules.SyncCeiling,
	}
	caller := tokens.Caller{
		Key: c.Key, MemoryOwner: c.memoryOwner(in), Tiers: c.Tiers(), TierOwner: c.tierOwner(),
		MaxBody: c.maxBody(), RequestID: in.id, Redact: in.redact,
	}
	return &modelCall{in, m, in.gateway.inspectors.accountant.NewCall(settings, caller)}
}

// read reads the prompt, and prepares the request and its connection for what is left of the body.
func (m *modelCall) read(conn *response) reading {
	in := m.in
	read := m.call.ReadPrompt(in.http, http.NewResponseController(conn), m.checkKey)
	if read.Err != nil {
		if errors.Is(read.Err, tokens.ErrEvicted) || errors.Is(read.Err, os.ErrDeadlineExceeded) {
			// net/http takes an interrupted read for a client that has gone, but this one gets an error.
			in.http = in.http.WithContext(context.WithoutCancel(in.http.Context()))
		}
		if !errors.Is(read.Err, tokens.ErrDenied) { // after a denial the rest is discarded
			httpbody.Abandon(conn, in.http)
		}
		return reading{rejection: cmp.Or(read.Refusal, uploadRefusal(read.Err)), denial: read.Denial}
	}
	if read.Buffered {
		in.http.Body = http.NoBody
	}
	if api := m.match.api; api != nil && read.Refusal == nil {
		api.weighted, api.model = m.call.Weighted(), m.call.ModelMeters()
	}
	return reading{bytes: int64(read.Bytes), rejection: read.Refusal}
}

// checkKey returns the nodes' decision if they deny the key any request, and otherwise nil. It takes
// nothing from a limit.
func (m *modelCall) checkKey() *client.Decision {
	in, c := m.in, &m.match.caller
	if c.Anonymous || m.match.rule.MetersOnly || m.match.unlimited(in.rules) {
		return nil
	}
	peek := callFor(&route.Limits{Own: c.Own()}, in.rules)
	if v, _ := admit.Admit(in.http.Context(), in.gateway.limiter, peek); v.Err == nil && v.Decided && !v.Allowed {
		return &v.Decision
	}
	return nil
}

func (m *modelCall) reserve(req admit.Request) admit.Request {
	m.call.Reserve(&req)
	if m.match.rule.MetersOnly {
		req.Cost = m.match.rule.Price(req.Tokens != nil).Cost // a free model reserves no tokens
	}
	return req
}

func (m *modelCall) checkReservation(req admit.Request) *contract.Error {
	return m.call.CheckReservation(&req)
}

func (m *modelCall) send(transport http.RoundTripper, r *http.Request) (*http.Response, error) {
	return m.call.Send(transport, r)
}

func (m *modelCall) rewind(rest io.ReadCloser) io.ReadCloser   { return m.call.Rewind(rest) }
func (m *modelCall) uses(meter string) bool                    { return m.call.Uses(meter) }
func (m *modelCall) evicted() bool                             { return m.call.Evicted() }
func (m *modelCall) watch(res *http.Response, t *admit.Ticket) { m.call.Watch(res, t) }
func (m *modelCall) complete() bool                            { return m.call.Complete() }
func (m *modelCall) close()                                    { m.call.Close() }

func (m *modelCall) count(ticket *admit.Ticket, d delivery) {
	m.call.Count(ticket, tokens.Ending{TimedOut: d.timedOut, Abandoned: d.reached && d.upstreamStatus == 0 && d.clientLeft})
}

// An inspection is an inspector's part of a line in the access log.
type inspection = tokens.Report

func (m *modelCall) describe() inspection {
	report := m.call.Report()
	if report.Model != "" {
		report.Model = m.in.redact(withoutCutKey(report.Model, m.match.caller.Key))
	}
	return report
}

// withoutCutKey removes the beginning of key from the end of s. Without a price list only the
// beginning of a model's name is kept, and redact finds only whole keys or their prefixes.
func withoutCutKey(s, key string) string {
	if i := strings.Index(s, key[:min(len(key), apikey.LongSecret)]); i >= 0 && len(key) > apikey.LongSecret {
		return s[:i] + "…"
	}
	return s
}
