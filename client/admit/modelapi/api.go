package modelapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// An API is a form of errors and headers.
type API string

// The APIs.
const (
	OpenAI    API = "openai"
	Anthropic API = "anthropic"
)

var anthropicTypes = map[int]string{
	http.StatusUnauthorized:          "authentication_error",
	http.StatusPaymentRequired:       "billing_error",
	http.StatusForbidden:             "permission_error",
	http.StatusNotFound:              "not_found_error",
	http.StatusRequestEntityTooLarge: "request_too_large",
	http.StatusTooManyRequests:       "rate_limit_error",
	http.StatusGatewayTimeout:        "timeout_error",
}

// ErrorBody returns the JSON body, with a line break at its end, of an error with this HTTP status in the form of a. code is
// the error's name for programs, and message the text for people. unit is what the exceeded limit counts, such as "tokens"; ""
// means requests. Only OpenAI's form has code, and unit only with 429.
func (a API) ErrorBody(status int, code, unit, message string) []byte {
	type fields = map[string]any
	kind := "invalid_request_error"
	switch {
	case status >= 500 && a == Anthropic:
		kind = "api_error"
	case status >= 500:
		kind = "server_error"
	case status == http.StatusTooManyRequests:
		kind = cmp.Or(unit, "requests")
	}
	body := fields{"error": fields{"message": message, "type": kind, "param": nil, "code": code}}
	if a == Anthropic {
		body = fields{"type": "error", "error": fields{"type": cmp.Or(anthropicTypes[status], kind), "message": message}}
	}
	line, _ := json.Marshal(body) // cannot fail: maps of strings
	return append(line, '\n')
}

// IsError reports whether body is an error as both APIs write it: {"error": {…}}.
func IsError(body []byte) bool {
	var e struct{ Error map[string]json.RawMessage }
	return json.Unmarshal(body, &e) == nil && e.Error != nil
}

// SetLimit sets the API's three headers about a limit in h, and replaces earlier values. unit is "requests" or "tokens". reset is
// how long after now, the wall clock, remaining grows. OpenAI's form has it as a duration, and Anthropic's as a time, rounded up
// to a second.
func (a API) SetLimit(h http.Header, unit string, limit, remaining uint32, reset time.Duration, now time.Time) {
	name, when := func(what string) string { return "X-Ratelimit-" + what + "-" + unit }, reset.Round(time.Millisecond).String()
	if a == Anthropic {
		name = func(what string) string { return "Anthropic-Ratelimit-" + unit + "-" + what }
		when = now.Add(reset + time.Second - 1).UTC().Format(time.RFC3339)
	}
	h.Set(name("Limit"), strconv.FormatUint(uint64(limit), 10))
	h.Set(name("Remaining"), strconv.FormatUint(uint64(remaining), 10))
	h.Set(name("Reset"), when)
}

// RemoveLimits removes from h what a server of either API says about its limits.
func RemoveLimits(h http.Header) {
	for name := range h {
		if strings.HasPrefix(name, "X-Ratelimit-") || strings.HasPrefix(name, "Anthropic-Ratelimit-") {
			delete(h, name)
		}
	}
}
