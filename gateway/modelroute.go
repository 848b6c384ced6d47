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
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/gateway/internal/budget"
	"github.com/overten/sluice/gateway/internal/tokens"
	"github.com/overten/sluice/gateway/metrics"
	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/limiter/contract"
)

// This file adapts package tokens to the inspector interface. It takes from the exchange what token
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

// inspect sets x.inspector for a POST on a route with Usage, and reads the prompt, which may take up
// to the sync ceiling. It returns an error for the client if the request must be rejected. If it
// stopped reading because the nodes deny the key any request, it returns their decision too.
func (x *exchange) inspect() (refusal *contract.Error, denial *client.Decision) {
	priced := x.rules.prices != nil
	switch {
	case x.route.Usage == "":
		return nil, nil
	case x.request.Method != http.MethodPost && priced:
		return unpricedMethod(x.request), nil
	case x.request.Method != http.MethodPost, x.unlimited() && !priced: // models are restricted even while limiting is off
		return nil, nil
	}
	m := newModelCall(x)
	x.inspector = m // before reading, so that end frees the prompt even after a panic
	return m.readPrompt()
}

// unpricedMethod returns an error if r, which is no POST, could still reach a model: through a
// WebSocket, with a body, or at an upstream that takes the method from a header.
func unpricedMethod(r *http.Request) *contract.Error {
	if r.ContentLength == 0 && r.Header.Get("Upgrade") == "" && len(config.MethodOverrides(r.Header)) == 0 {
		return nil
	}
	return &contract.Error{
		Code:    contract.InvalidRequest,
		Message: "This endpoint can price only a POST, and no WebSocket or other method with a body. Please send a POST.",
	}
}

// A modelCall is the inspector of a request to a model.
type modelCall struct {
	exchange *exchange
	call     *tokens.Call
}

func newModelCall(x *exchange) *modelCall {
	route := tokens.Route{
		Pattern: x.route.Pattern, Meter: x.route.Usage, PlainMeter: x.route.PlainUsage,
		MaxAnswerReservation: x.route.MaxAnswerReservation, Prices: x.rules.prices,
		Unlimited: x.unlimited(), UploadTimeout: x.rules.SyncCeiling,
	}
	caller := tokens.Caller{
		Key: x.caller.key, MemoryOwner: x.caller.key, Tiers: x.caller.tiers(), TierOwner: x.caller.tierOwner(),
		MaxBody: x.caller.maxBody(), RequestID: x.id, Redact: x.redact,
	}
	if x.caller.named == "" || x.caller.isUnverified() {
		// Neither the policy nor the application knows the key, and a client can invent any number of those.
		caller.MemoryOwner = x.rules.addressKeyOf(x.request)
	}
	return &modelCall{x, x.gateway.inspectors.accountant.NewCall(route, caller)}
}

// readPrompt has the results of inspect. It also prepares the request and its connection for what is
// left of the body.
func (m *modelCall) readPrompt() (*contract.Error, *client.Decision) {
	x := m.exchange
	read := m.call.ReadPrompt(x.request, http.NewResponseController(x.out), m.checkKey)
	if read.Err != nil {
		if errors.Is(read.Err, tokens.ErrEvicted) || errors.Is(read.Err, os.ErrDeadlineExceeded) {
			// net/http takes an interrupted read for a client that has gone, but this one gets an error.
			x.request = x.request.WithContext(context.WithoutCancel(x.request.Context()))
		}
		if !errors.Is(read.Err, tokens.ErrDenied) { // after a denial the rest is discarded
			httpbody.Abandon(x.out, x.request)
		}
		return cmp.Or(read.Refusal, uploadRefusal(read.Err)), read.Denial
	}
	x.bufferedBytes = int64(read.Bytes)
	if read.Buffered {
		x.request.Body = http.NoBody
	}
	if format, ok := x.api.(*modelFormat); ok && read.Refusal == nil {
		format.weighted, format.model = m.call.Weighted(), m.call.ModelMeters()
	}
	return read.Refusal, nil
}

// checkKey returns the nodes' decision if they deny the key any request, and otherwise nil. It takes
// nothing from a limit.
func (m *modelCall) checkKey() *client.Decision {
	x := m.exchange
	if x.caller.address || x.route.MetersOnly || x.unlimited() {
		return nil
	}
	peek := x.callersRequest()
	peek.Cost, peek.Also = 0, nil
	if v, _ := admit.Admit(x.request.Context(), x.gateway.limiter, peek); v.Err == nil && v.Decided && !v.Allowed {
		return &v.Decision
	}
	return nil
}

func (m *modelCall) reserve(req admit.Request) admit.Request {
	m.call.Reserve(&req)
	if m.exchange.route.MetersOnly && req.Tokens != nil { // a free model counts as a request, or nothing would limit it
		req.Cost = 0
	}
	return req
}

func (m *modelCall) checkReservation(req admit.Request) *contract.Error {
	return m.call.CheckReservation(&req)
}

func (m *modelCall) send(transport http.RoundTripper, r *http.Request) (*http.Response, error) {
	return m.call.Send(transport, r)
}

func (m *modelCall) rewind(rest io.ReadCloser) io.ReadCloser { return m.call.Rewind(rest) }
func (m *modelCall) evicted() bool                           { return m.call.Evicted() }
func (m *modelCall) watch(res *http.Response)                { m.call.Watch(res, m.exchange.ticket) }
func (m *modelCall) complete() bool                          { return m.call.Complete() }
func (m *modelCall) close()                                  { m.call.Close() }

func (m *modelCall) count() {
	x := m.exchange
	m.call.Count(x.ticket, tokens.Ending{
		TimedOut:  x.ctx != nil && errors.Is(context.Cause(x.ctx), errCeiling),
		Abandoned: x.connected.Load() && x.upstreamStatus == 0 && x.clientLeft(),
	})
}

// An inspection is an inspector's part of a line in the access log.
type inspection = tokens.Report

func (m *modelCall) describe() inspection {
	x, report := m.exchange, m.call.Report()
	if report.Model != "" {
		report.Model = x.redact(withoutCutKey(report.Model, x.caller.key))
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
