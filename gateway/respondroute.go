package gateway

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
)

// This file serves the routes with Respond, which the upstream never sees.

// respond serves the request from the caller's usage, without the upstream.
func (x *exchange) respond() {
	rejected := checkUsageRead(x.in.rules, &x.match.caller)
	if rejected == nil && x.match.rule.Cost > 0 { // first, so that the usage includes it
		x.match, x.decision = ask(&x.in, x.match, &x.bill)
		rejected = rejectionOf(&x.in, &x.match, &x.decision)
	}
	reader := usageReader{inquiry: inquiry{in: &x.in, match: x.match}}
	if rejected == nil {
		rejected = reader.read()
		x.match, x.decision = reader.inquiry.match, reader.inquiry.result
	}
	x.out.begin()
	x.abortIfClientLeft()
	if rejected != nil {
		x.out.reject(*rejected)
	} else {
		x.out.sendUsage(&reader.report)
	}
}

// sendUsage sends the route's Respond, filled with the report.
func (out *responder) sendUsage(report *usageReport) {
	out.usage = report
	h, facts := out.conn.Header(), out.facts(http.StatusOK)
	content := out.match.rule.Respond.Content(&facts)
	var body []byte
	if content.Body != nil {
		facts.Usage, _ = json.Marshal(report) // can't fail: numbers and strings
		body, _ = content.Body.Append(nil, &facts)
		h.Set("Content-Type", content.Body.Type)
	}
	status := cmp.Or(content.Status, http.StatusOK)
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	out.in.rules.fitChallenge(h, status)
	out.setHeaders(status, nil)
	out.answer(status, body)
}

// allowPreflight answers a browser's preflight for a route that the upstream doesn't know.
func (out *responder) allowPreflight() {
	h, asked := out.conn.Header(), out.in.http.Header
	h["Access-Control-Allow-Methods"] = asked["Access-Control-Request-Method"]
	h["Access-Control-Allow-Headers"] = asked["Access-Control-Request-Headers"]
	h.Set("Access-Control-Max-Age", "600")
	out.setHeaders(http.StatusNoContent, nil)
	out.answer(http.StatusNoContent, nil)
}
