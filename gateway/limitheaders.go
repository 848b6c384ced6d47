package gateway

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/limiter/contract"
)

// addedHeaders are the headers that the gateway has added to a response, about limits or from templates.
type addedHeaders struct {
	plain     bool        // it has set plainHeaders
	meters    http.Header // about meters, and about all limits in the format of the route's API
	templated []*template.Header
}

// A headerMerge combines the gateway's headers with the upstream's.
type headerMerge struct {
	own      http.Header // the client's
	upstream http.Header // which is added to own later; nil if the response isn't the upstream's
	yields   bool        // the upstream's own limiter decides, so its headers win
	// withholdsPlain says that the gateway sets none of plainHeaders. A client must not get a mix of two
	// limits, or wait for the reset of a limit that hasn't denied it.
	withholdsPlain bool
}

// claim reports whether the gateway may set the header with this key. If so, it removes the upstream's.
func (m *headerMerge) claim(key string) bool {
	if m.yields && m.upstream[key] != nil || m.withholdsPlain && isLimitHeader(key) {
		return false
	}
	delete(m.upstream, key)
	return true
}

// setHeaders gives the response its headers about limits, and those of templates. Call it just before
// the response begins. upstream is the header of the upstream's response, or nil.
func (out *responder) setHeaders(status int, upstream http.Header) {
	rules, verdict := out.in.rules, out.correctedVerdict(status)
	limits := numbersToShow(rules, &out.match.caller, &verdict)
	merge := headerMerge{own: out.conn.Header(), upstream: upstream}
	if upstream != nil {
		limited := out.call.upstreamStatus == http.StatusTooManyRequests || grpcreply.IsExhausted(upstream)
		// With an upstream key, the upstream's limits are those of the operator's account.
		merge.yields = (limited || out.isDryRun(&limits, &verdict)) && rules.UpstreamKey == ""
		merge.withholdsPlain = limited && !rules.AlwaysShowLimits || merge.yields && hasLimitHeader(upstream)
	}
	out.conn.added, out.conn.leavesLimits = addedHeaders{}, merge.yields || rules.leavesUpstreamLimits()

	out.setPlainHeaders(&merge, &limits.Plain)
	if out.decision.asked {
		out.setMeterHeaders(&merge, limits, &verdict)
	}
	if (rules.templates.Headers || out.usage != nil) && !out.match.preflight {
		out.setTemplatedHeaders(&merge, &verdict)
	}
}

// isDryRun reports whether the limit that the response would show isn't enforced.
func (out *responder) isDryRun(limits *admit.Limits, v *admit.Verdict) bool {
	switch tier := out.match.caller.Own().Tier; {
	case limits.Plain.Limit > 0:
		return limits.Plain.Shadow
	case v.Decided:
		return v.Decision.Shadow
	default:
		return tier != nil && tier.Shadow()
	}
}

// setPlainHeaders sets plainHeaders, in place of the upstream's.
func (out *responder) setPlainHeaders(merge *headerMerge, numbers *admit.Numbers) {
	if !out.conn.leavesLimits {
		removeLimitHeaders(merge.upstream)
	}
	if numbers.Limit > 0 && !out.in.rules.templates.NoOwnHeaders && !merge.withholdsPlain {
		out.conn.added.plain = true
		numbers.Set(merge.own, numbers.Origin(out.decided))
	}
}

// leavesUpstreamLimits reports whether the upstream's X-RateLimit headers always reach the client.
func (r *rules) leavesUpstreamLimits() bool { return r.templates.NoOwnHeaders && r.UpstreamKey == "" }

// isLimitHeader reports whether name is one of plainHeaders, in any spelling.
func isLimitHeader(name string) bool {
	return slices.ContainsFunc(plainHeaders, func(plain string) bool { return httptext.SameName(name, plain) })
}

func hasLimitHeader(h http.Header) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(h)), isLimitHeader)
}

func removeLimitHeaders(h http.Header) {
	maps.DeleteFunc(h, func(name string, _ []string) bool { return isLimitHeader(name) })
}

// plainHeaders are the rate limit headers without the name of a meter.
var plainHeaders = []string{contract.HeaderLimit, contract.HeaderRemaining, contract.HeaderReset}

// numbersToShow returns the numbers for the rate-limit headers of a response.
func numbersToShow(r *rules, c *caller, verdict *admit.Verdict) admit.Limits {
	limits := verdict.Limits()
	if r.AlwaysShowLimits && limits.Plain.Limit == 0 {
		limits.Plain.Limit = cmp.Or(c.Tier, r.anonymous.Local).ShownLimit()
	}
	return limits
}

// setMeterHeaders sets the headers about meters, and about all limits in the format of the route's API.
func (out *responder) setMeterHeaders(merge *headerMerge, limits admit.Limits, v *admit.Verdict) {
	api, showsMeters := out.match.api, len(limits.Meters) > 0 && !out.in.rules.templates.NoOwnHeaders
	if api == nil && !showsMeters {
		return
	}
	h := http.Header{}
	if showsMeters {
		for _, m := range limits.Meters {
			m.SetMeter(h, m.Name, m.Origin(out.decided))
		}
	}
	if api != nil {
		api.setLimits(h, limits, v.Decision.Windows, out.decided)
	}
	maps.DeleteFunc(h, func(key string, _ []string) bool { return !merge.claim(key) })
	maps.Copy(merge.own, h)
	out.conn.added.meters = h
}

// setTemplatedHeaders sets the headers of the setting responses, and then those of the route's Respond.
func (out *responder) setTemplatedHeaders(merge *headerMerge, v *admit.Verdict) {
	var room [4]template.Window
	facts := out.factsOf(v, room[:0])
	headers := out.in.rules.Responses.AppendHeaders(nil, &facts)
	if out.usage != nil {
		headers = out.match.rule.Respond.AppendHeaders(headers, &facts)
	}
	values := make([]string, len(headers)) // one allocation for all
	for i, header := range headers {
		var complete bool
		if !merge.claim(header.Key) {
			continue
		}
		if values[i], complete = header.Value.Render(&facts); complete {
			merge.own[header.Key] = values[i : i+1 : i+1]
		} else {
			delete(merge.own, header.Key)
		}
	}
	out.conn.added.templated = headers
}

// names returns the headers that scripts may read besides the usual ones.
func (a *addedHeaders) names() []string {
	names := slices.Sorted(maps.Keys(a.meters))
	for _, header := range a.templated {
		names = append(names, header.Name)
	}
	return names
}

// removeCounts removes the headers that may differ between callers from h.
func (a *addedHeaders) removeCounts(h http.Header) {
	if a.plain {
		for _, name := range plainHeaders {
			h.Del(name)
		}
	}
	for name := range a.meters {
		delete(h, name)
	}
	for _, header := range a.templated {
		if !header.Value.IsConstant() {
			delete(h, header.Key)
		}
	}
}

// spell gives the headers in h the spelling that the contract or their template has. Afterwards h.Get
// may not find them.
func (a *addedHeaders) spell(h http.Header) {
	for _, header := range a.templated {
		if values := h[header.Key]; values != nil && header.Name != header.Key && !isReadLater(header.Key) {
			delete(h, header.Key)
			h[header.Name] = values
		}
	}
	contract.Spell(h)
}

// isReadLater reports whether net/http or the access log still has to find the header by its usual spelling.
func isReadLater(key string) bool { return key == "Date" || key == contract.HeaderRetryAfter }
