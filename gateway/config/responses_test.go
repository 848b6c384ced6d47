package config_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/overten/sluice/gateway/config"
)

// check returns the error of sluice gateway check.
func check(path string) error {
	file := config.Open(path)
	c, err := file.Load()
	if err != nil {
		return err
	}
	return file.CheckUsable(&c)
}

func TestAStaleTemplateDoesNotKeepAGatewayFromLoadingThePolicy(t *testing.T) {
	c, err := loadRules(t, "responses: [{when: {tier: gone}, body: '${requests.7d.used}'}]")
	if warnings := c.Unusable(); err != nil || len(warnings) != 2 {
		t.Errorf("error %v, warnings %v", err, warnings)
	}
}

func TestWrongTemplates(t *testing.T) {
	const also = "\nroutes: [{pattern: /a, also: [{tier: item, by: [address]}]}, {pattern: /u, respond: {body: '${also:item.requests.used}'}}]"
	for text, want := range map[string]string{
		"responses: [{headers: {A: '${left}'}}]":                               `line 2: responses[0].headers.A: "${left}" is not a valid placeholder: write ${tier}`,
		"responses:\n- body: |\n    a\n    ${calls.left}":                      "line 5: responses[0].body: \"${calls.left}\" is not a valid placeholder: it must end",
		"responses:\n- body: |\n    a\n\n    ${cals.used}":                     `line 6: responses[0].body: ${cals.used} can't have a value: the policy has no meter "cals"`,
		"responses: [{message: '${calls.1h.used}'}]":                           "no window of 1h for calls: add one, or use one of these: 1m",
		"responses: [{body: '${usage}'}]":                                      "allowed only in the body of a route's respond",
		"responses: [{body: '${also:free.requests.used}'}]":                    `no route has the tier "free" in its also`,
		"responses: [{body: '${also:item.calls.used}'}]" + also:                `the tier "item" has no limit for calls`,
		"responses: []" + also:                                                 "nothing but customer or key in by",
		"responses: [{when: {tier: gold}, status: 402}]":                       `when.tier: the policy has no tier "gold"`,
		"responses: [{when: {meter: [calls, cals]}, status: 402}]":             `when.meter: the policy has no meter "cals"`,
		"responses: [{when: {window: calendar_day}, status: 402}]":             "when.window: the policy has no window of calendar_day",
		"responses: [{when: {window: monthly}, status: 402}]":                  "calendar_month",
		"responses: [{when: {also: item}, status: 402}]":                       `when.also: no route has the tier "item"`,
		"responses: [{when: {reason: quota}, status: 402}]":                    "must be one of rate_limited, ",
		"responses: [{when: {error: []}, status: 402}]":                        "must list at least one value",
		"responses: [{when: {error: gone}}, {status: 402}]":                    "responses[0]: changes nothing",
		"responses: [{body: '${concurrent.limit}'}]":                           "no placeholder has the concurrency limit",
		"responses: [{body: '${requests.day.limit}'}]":                         "calendar_day",
		"responses: [{status: 304}]":                                           "can't be 304",
		"responses: [{status: 199}]":                                           "200 to 599",
		"responses: [{body: a, message: b}]":                                   "cannot have both",
		"responses: [{type: text/html}]":                                       "body is missing",
		"responses: [{body: a, type: \"a/b;c=\\\"\\n\\\"\"}]":                  "must be a media type",
		"responses: [{body: {a: 1}}]":                                          "put single quotes around JSON",
		"responses: [{body: '{a: 1}'}]":                                        "add type",
		"responses: [{body: " + strings.Repeat("a", 64<<10+1) + "}]":           "at most 65536 bytes",
		"responses: [{headers: {A: 1, a: 2}}]":                                 "is given twice",
		"responses: [{headers: {A: }}]":                                        "headers.A: ",
		"responses: [{headers: {A: \"a\\nb\"}}]":                               "control character",
		"responses: [{headers: {Content-Type: a/b}}]":                          "write type next to body",
		"responses: [{headers: {A: ${limit}}}]":                                "put quotes around a text with a placeholder",
		"responses: [" + strings.Repeat("{status: 400}, ", 101) + "]":          "at most 100 entries",
		"routes: [{pattern: /u, respond: []}]":                                 "must have an entry",
		"routes: [{pattern: /u, respond: {message: a}}]":                       "respond.message: unknown field",
		"routes: [{pattern: /u, respond: {when: {meter: calls}}}]":             "when.meter: unknown field",
		"routes: [{pattern: /u, respond: {headers: {A: '${usage}'}}}]":         "allowed only in the body",
		"routes: [{pattern: /u, respond: {}, meters: {calls: 1}}]":             "remove all other fields",
		"routes: [{pattern: /u, respond: {}, cost_header: A}]":                 "remove all other fields",
		"routes: [{pattern: /u, respond: {}, cost: {query: a, count: items}}]": "remove all other fields",
	} {
		if err := check(rulesFile(t, text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.100s: error %v, want %q", text, err, want)
		}
	}
}

func TestAliasesCannotMultiplyTemplatesWithoutLimit(t *testing.T) {
	text := "routes:\n- {pattern: /, respond: &large {body: " + strings.Repeat("a", 64<<10) + "}}\n"
	for i := range 200 {
		text += fmt.Sprintf("- {pattern: /%d, respond: *large}\n", i)
	}
	if _, err := loadRules(t, text); err == nil || strings.Count(err.Error(), "at most 8 MiB in all") != 1 {
		t.Errorf("error %v", err)
	}
}

func TestTemplatesNeedAPolicyOnlyForThePlan(t *testing.T) {
	if err := check(write(t, "responses: [{when: {meter: credits, window: 7h}, body: '${credits.7h.used}'}]")); err != nil {
		t.Error(err)
	}
	for _, entry := range []string{"{body: '${tier}'}", "{when: {tier: free}, status: 402}"} {
		if err := check(write(t, "responses: ["+entry+"]")); err == nil || !strings.Contains(err.Error(), "set policy") {
			t.Errorf("%s: error %v", entry, err)
		}
	}
}

func TestTemplatesThatCannotMatchCauseAWarning(t *testing.T) {
	for text, want := range map[string]string{
		"refusals: {insufficient_credits: {message: a}}":                        "A used-up quota gets rate_limit_exceeded",
		"responses: [{when: {error: [forbidden, not_found]}, status: 400}]":     "error not_found",
		"errors: replace\nrefusals: {preflight_failed: {message: a}}":           "never sends this error",
		"responses: [{when: {reason: key_missing, meter: calls}, body: a}]":     "no response has everything",
		"responses: [{when: {reason: key_revoked, tier: free}, body: a}]":       "no response has everything",
		"responses: [{when: {error: forbidden, window: 1m}, body: a}]":          "no response has everything",
		"responses: [{when: {error: forbidden, meter: calls}, body: a}]":        "",
		"responses: [{when: {error: upstream_error, tier: free}, body: a}]":     "",
		"routes: [{pattern: /a, errors: replace}]\nrefusals: {gone: {body: a}}": "",
	} {
		c, err := loadRules(t, text)
		if got := fmt.Sprint(c.Mistakes()); err != nil || !strings.Contains(got, want) || want == "" && got != "[]" {
			t.Errorf("%s: error %v, mistakes %s; want %q", text, err, got, want)
		}
	}
}
