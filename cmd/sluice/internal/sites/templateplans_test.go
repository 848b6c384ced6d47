package sites

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

// This file tests the examples of APIs that keep their own responses.

func TestExamplesUseEveryFieldOfTemplatesAndValues(t *testing.T) {
	var text string
	for _, name := range []string{"key-in-path", "own-error-codes", "reported-costs"} {
		text += readPlan(t, name, "gateway.yaml")
	}
	for pattern := range strings.FieldsSeq(`headers: status: body: type: message: respond: refusals: show: count: times: reserve:
		when:.\{error: when:.\{reason: when:.\{meter: when:.\{window: when:.\{also: when:.\{tier:
		\{header: \{path: \{query: \{body: \{response_header:
		\$\{tier} \$\{renews_on} \$\{date} \$\{time} \$\{usage} \$\{also: limit} used} remaining} reset}`) {
		if !regexp.MustCompile(pattern).MatchString(text) {
			t.Errorf("no example has %s", pattern)
		}
	}
}

func keyInPath(s *site) {
	const harbor, fleet = "/v1/tw_example_harbor", "/v1/tw_example_fleet"
	s.wantResponse(callOf(harbor+"/tides?port=oslo,bergen&PORT=kiel"), 200, "", "Credits-Left", "85", "X-RateLimit-Limit", "")
	s.wantResponse(bearer("/v1/-/tides", "tw_example_harbor"), 200, "", "Credits-Left", "80")
	s.wantResponse(callOf(harbor+"/tides?port="+strings.Repeat("a,", 14)+"a"), 200, "", "Credits-Left", "5")
	s.wantResponse(callOf(harbor+"/tides?port=a,b"), 402,
		fmt.Sprintf(`{"error": "You have 5 of 100 credits left", "reset": %d}`, january(17).Unix()), "Retry-After", fmt.Sprint(secondsUntil(january(17))))
	s.wantResponse(callOf(harbor+"/balance"), 200, `{"plan": "harbor", "used": 95, "billing_day": 17}`, "Credits-Left", "5")

	s.want(2, callOf(harbor+"/forecast/oslo"), passed)
	s.wantResponse(callOf(harbor+"/forecast/Oslo"), 429,
		`{"success":false,"error":"rate_limit_exceeded","message":"A port's forecast can be fetched 2 times a day."}`+"\n")
	s.wantLimit(15, callOf(harbor+"/ports"), 60)

	s.wantResponse(callOf(fleet+"/tides?port="+strings.Repeat("a,", 99)), 200, "", "Credits-Left", "")
	s.wantResponse(callOf(fleet+"/balance"), 200, `{"plan": "fleet", "used": null, "billing_day": 1}`)
	s.wantLimit(199, callOf(fleet+"/ports"), 60)
	s.wantResponse(callOf("/v1/tw_example_invented/ports"), 401, "")
}

func ownErrorCodes(s *site) {
	const starter, growth = "?key=sw_example_starter", "?key=sw_example_growth"
	failure := func(code int, message string) string {
		return fmt.Sprintf(`{"error": {"code": %d, "message": %q}}`, code, message)
	}
	bulk := func(query string, locations int) call {
		return call{target: "POST /bulk" + query, body: `{"locations": [` + strings.Repeat(`{"q": "a,b"}, `, locations-1) + `{}]}`}
	}
	s.wantResponse(callOf("/current"), 401, failure(1002, "Send your key as ?key="))
	s.wantResponse(callOf("/current?key=sw_example_invented"), 401, failure(2006, "The key is invalid"))
	s.wantResponse(callOf("/current?key=sw_example_unpaid"), 403, failure(2008, "The key is disabled"))
	s.wantResponse(bulk(starter, 3), 403, failure(2009, "The starter plan has no access to this endpoint"), "X-Calls-Used", "1")
	s.want(4, callOf("/current"+starter), passed)
	s.wantResponse(callOf("/current"+starter), 429, failure(2010, "At most 5 calls a second"), "X-Calls-Limit", "12", "X-Calls-Used", "5")
	for range 7 {
		time.Sleep(time.Second)
		s.want(1, callOf("/current"+starter), passed)
	}
	s.wantResponse(callOf("/current"+starter), 403, failure(2007, "The quota for 2000-01-01 is used up"), "X-Calls-Used", "12")

	s.wantResponse(bulk(growth, 48), 200, "", "X-Calls-Limit", "", "X-RateLimit-Limit", "")
	s.wantResponse(bulk(growth, 3), 429, failure(2010, "At most 50 calls a second"))
	s.wantResponse(callOf("/current"+growth, statusHeader, "500"), 500,
		`{"title": "Internal error", "code": 9999, "at": "`+time.Now().UTC().Format(time.DateTime)+`"}`, "Content-Type", "application/problem+json")
	s.wantLimit(1, callOf("/current"+growth), 1)
}

func reportedCosts(s *site) {
	const free, team = "lg_example_free:fx", "lg_example_team"
	translate := func(key, user, language string, characters int) call {
		c := callOf("POST /translate", "Content-Type", "application/x-www-form-urlencoded", "X-End-User", user,
			reportHeader, fmt.Sprint("X-Characters: ", characters))
		c.body = "text=hello&auth_key=" + key + "&target_lang=" + language
		return c
	}
	s.wantResponse(translate(free, "ann", "de", 300), 200, "",
		"X-Characters", "300", "X-RateLimit-Remaining-Characters", "4700", "X-RateLimit-Remaining", "2")
	s.wantLimit(2, translate(free, "ann", "de", 2000), 60)
	s.want(1, translate(free, "ann", "fr", 300), passed)
	s.want(1, translate(free, "bob", "de", 350), passed)
	s.wantResponse(translate(free, "cy", "de", 1), 456, "Quota exceeded") // 50 are left, and a request reserves 100
	s.wantResponse(callOf("/usage", "Lingora-Key", free), 200, `{"character_count": 4950, "character_limit": 5000}`)
	s.wantResponse(callOf("POST /documents", "Lingora-Key", free, reportHeader, "X-Pages: 4"), 200, "", "X-RateLimit-Remaining", "1")
	s.wantLimit(1, callOf("/languages", "Lingora-Key", free), 60)

	s.want(1, translate(team, "ann", "de", 1_000_000), passed)
	_, limits := s.exchange(callOf("/limits", "Lingora-Key", team))
	s.wantResponse(callOf("POST /usage", "Lingora-Key", team), 200, `{"billed": true, "limits": `+strings.TrimSpace(limits)+`}`)
	s.wantLimit(99, callOf("/languages", "Lingora-Key", team), 60)
	s.wantResponse(callOf("/usage"), 401, `{"success":false,"error":"invalid_api_key","message":"Send your key in the header Lingora-Key."}`+"\n")
}
