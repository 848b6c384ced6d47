package gateway_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
)

func TestSamplesAreWhatTheGatewaySends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, creditPolicy, creditRoutes+`
  - {pattern: /balance, respond: {body: '{"used": ${credits.used}, "day": ${requests.calendar_day.reset}}'}}
responses:
  - headers: {Left: "${credits.remaining}"}
  - {when: {reason: key_missing}, message: "No key on ${date}."}
  - {when: {meter: credits}, status: 402, body: "${used} of ${limit} in ${tier} until ${reset}"}
  - {when: {window: 1s}, body: "${tier} allows ${limit}"}
`)
		var c config.Config
		s.config(&c)
		samples, r := gateway.Samples(&c, time.Now()), newRig(t, s)
		actual := map[string]result{
			"responses[0], for an allowed request in the tier free": r.request(t, "GET", "/paid", free, nil),
			"/balance, for an allowed request in the tier free":     r.request(t, "GET", "/balance", free, nil),
			"responses[1], for key_missing":                         r.request(t, "GET", "/paid", "", nil),
		}
		for range 5 {
			actual["responses[2], for rate_limited by credits per calendar_month in the tier free"] = r.request(t, "GET", "/paid", free, nil)
			actual["responses[3], for rate_limited by requests per 1s in the tier pro"] = r.request(t, "GET", "/paid", pro, nil)
		}
		if len(samples) != len(actual) {
			t.Fatalf("the samples are %+v", samples)
		}
		for _, sample := range samples {
			res := actual[sample.Title]
			var headers []string
			for _, name := range []string{"Left", "Content-Type"} {
				if value := res.header.Get(name); value != "" {
					headers = append(headers, name+": "+value)
				}
			}
			if want := (gateway.Sample{Title: sample.Title, Status: res.status, Headers: headers, Body: string(res.body)}); fmt.Sprint(sample) != fmt.Sprint(want) {
				t.Errorf("the sample is %+v, want %+v", sample, want)
			}
		}
	})
}
