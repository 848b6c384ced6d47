//go:build ratelimit

package ratelimit

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
)

// text returns what must be the same in two answers: the codes, limits and remaining units, the headers but for the time, and the
// metadata of rules. How long until more remains differs by intent, and the words of errors, which Envoy treats alike.
func text(resp *ratelimitv3.RateLimitResponse, err error) string {
	if err != nil {
		return "error"
	}
	var b strings.Builder
	b.WriteString(resp.GetOverallCode().String())
	for _, s := range resp.GetStatuses() {
		fmt.Fprintf(&b, "; %v", s.GetCode())
		if l := s.GetCurrentLimit(); l != nil {
			fmt.Fprintf(&b, " %d a %v", l.GetRequestsPerUnit(), l.GetUnit())
			if l.GetName() != "" {
				b.WriteString(" " + l.GetName())
			}
		}
		fmt.Fprintf(&b, ", %d remain", s.GetLimitRemaining())
	}
	for _, h := range resp.GetResponseHeadersToAdd() {
		value := h.GetValue()
		if h.GetKey() == "RateLimit-Reset" {
			value = "some time"
		}
		fmt.Fprintf(&b, "; %s: %s", h.GetKey(), value)
	}
	if m := resp.GetDynamicMetadata().GetFields()["metadata"]; m != nil {
		text, _ := json.Marshal(m.AsInterface()) // its keys are sorted
		fmt.Fprintf(&b, "; metadata: %s", text)
	}
	return b.String()
}

// askText returns what a request asks for, for people.
func askText(req *ratelimitv3.RateLimitRequest) string {
	var all []string
	for _, d := range req.GetDescriptors() {
		var entries []string
		for _, e := range d.GetEntries() {
			entries = append(entries, e.GetKey()+"="+e.GetValue())
		}
		one := strings.Join(entries, ", ")
		if d.GetHitsAddend() != nil {
			one += fmt.Sprintf(" (%d hits)", d.GetHitsAddend().GetValue())
		}
		if l := d.GetLimit(); l != nil {
			one += fmt.Sprintf(" (limit %d a %v)", l.GetRequestsPerUnit(), l.GetUnit())
		}
		all = append(all, one)
	}
	if req.GetHitsAddend() > 0 {
		all = append(all, fmt.Sprintf("%d hits", req.GetHitsAddend()))
	}
	return strings.Join(all, "; ")
}

// wrongReset returns what is wrong with the times until more remains, which differ from those of the original by intent; "": nothing.
func wrongReset(resp *ratelimitv3.RateLimitResponse) string {
	for _, s := range resp.GetStatuses() {
		l, reset := s.GetCurrentLimit(), s.GetDurationUntilReset().AsDuration()
		switch {
		case l == nil && reset != 0:
			return "there is a time until reset without a limit"
		case l != nil && (reset < 0 || reset > lengths[l.GetUnit()] || reset%time.Second != 0):
			return fmt.Sprintf("the time until reset is %v, must be whole seconds within a %v", reset, l.GetUnit())
		case s.GetCode() == ratelimitv3.RateLimitResponse_OVER_LIMIT && reset == 0:
			return "there is no time until reset, though the request is refused"
		}
	}
	return ""
}

var lengths = map[ratelimitv3.RateLimitResponse_RateLimit_Unit]time.Duration{
	ratelimitv3.RateLimitResponse_RateLimit_SECOND: time.Second,
	ratelimitv3.RateLimitResponse_RateLimit_MINUTE: time.Minute,
	ratelimitv3.RateLimitResponse_RateLimit_HOUR:   time.Hour,
	ratelimitv3.RateLimitResponse_RateLimit_DAY:    24 * time.Hour,
	ratelimitv3.RateLimitResponse_RateLimit_WEEK:   7 * 24 * time.Hour,
	ratelimitv3.RateLimitResponse_RateLimit_MONTH:  30 * 24 * time.Hour,
	ratelimitv3.RateLimitResponse_RateLimit_YEAR:   30 * 24 * time.Hour,
}
