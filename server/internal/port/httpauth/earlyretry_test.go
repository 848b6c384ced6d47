package httpauth_test

import (
	"strconv"
	"testing"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
)

func TestRetryAfterIsShortIfOnlyEstimatesAreInTheWay(t *testing.T) {
	p, err := policy.Parse([]byte("{tiers: {pro: {windows: [{limit: 1, per: 1h}], concurrent: 2}}, default_tier: pro}"))
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, func(c *server.Config) { c.Policy = p })
	for key, test := range map[string]struct {
		lease       string
		least, most int
	}{
		"reservation":       {`"without_slot": true`, 10, 20},
		"fixed-reservation": {`"without_slot": true, "estimates": {}`, 3600, 3600},
		"run":               {`"without_slot": false`, 3600, 3600},
		"estimated-run":     {`"estimates": {"names": ["requests", "unknown"]}`, 10, 20},
	} {
		check, run := `{"key": "`+key+`"}`, `{"key": "`+key+`", "ttl_ms": 60000, "request_cost": 1, `
		r.post("/v1/acquire", run+`"run_id": "first", `+test.lease+`}`)
		run += `"run_id": "second"}`
		answers := map[string]answer{"/v1/auth": r.auth("", "X-Api-Key", key)}
		for path, body := range map[string]string{
			"/v1/check": check, "/v1/check/all": `{"checks": [{"key": "other", "cost": 0}, ` + check + `]}`,
			"/v1/acquire": run, "/v1/acquire/all": `{"runs": [` + run + `]}`,
		} {
			answers[path], _ = r.post(path, body)
		}
		for path, a := range answers {
			wait, _ := strconv.Atoi(a.header.Get("Retry-After"))
			if wait < test.least || wait > test.most || (a.header.Get("X-Should-Retry") == "false") != (wait > 120) {
				t.Errorf("%s after a %s: got %+v", path, key, a)
			}
		}
	}
}
