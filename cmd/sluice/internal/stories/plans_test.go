package stories

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

const plansFolder = "../../../../deploy/plans"

// plans has a test for each folder in deploy/plans. It checks each line of the folder's price page.
var plans = map[string]func(*site){
	"key-in-query":  keyInQuery,
	"item-lockout":  itemLockout,
	"free-failures": freeFailures,
	"ai-models":     aiModels,
	"jwt-proxy":     jwtProxy,
	"token-bucket":  tokenBucket,
	"quarter-hour":  quarterHour,
	"pacific-day":   pacificDay,
}

func TestPlans(t *testing.T) {
	files, _ := filepath.Glob(plansFolder + "/*/gateway.yaml")
	if len(files) != len(plans) {
		t.Errorf("deploy/plans has %d examples, and %d have a test", len(files), len(plans))
	}
	for name, test := range plans {
		t.Run(name, func(t *testing.T) {
			read := func(file string) string {
				text, err := os.ReadFile(filepath.Join(plansFolder, name, file))
				if err != nil {
					t.Fatal(err)
				}
				return string(text)
			}
			onSite(t, read("policy.yaml"), read("gateway.yaml"), func(s *site) {
				test(s)
				for _, line := range s.log.Lines("_example_") {
					s.t.Errorf("an API key is in the log: %s", line)
				}
			})
		})
	}
}

func keyInQuery(s *site) {
	const free, pro = "mw_example_free", "mw_example_pro"
	s.want(15, bearer("/geocoding/paris", free), passed)
	s.wantLimit(15, callOf("/geocoding/paris?access_token="+free), 60)
	s.wantLimit(10, callOf("/directions/a/b?access_token="+free), 60)
	s.wantLimit(10, callOf("/styles?access_token="+free), 60)

	s.wantLimit(120, callOf("/geocoding/paris?access_token="+pro), 60)
	s.wantLimit(60, callOf("/directions/a/b?access_token="+pro), 60)
	s.wantLimit(120, callOf("/styles?access_token="+pro), 60)

	s.wantLimit(5, callOf("/tiles/1/2/3"), 60) // one count, although the requests go to two gateways
	s.want(1, callOf("/tiles/1/2/3?access_token=mw_invented"), result{status: http.StatusUnauthorized})
}

func itemLockout(s *site) {
	const acme1, acme2, birch = "gn_example_acme_1", "gn_example_acme_2", "gn_example_birch"
	s.want(3, bearer("/sheets/7", acme1), passed)
	s.wantLimit(2, bearer("PUT /sheets/7/rows/1", acme2), 30)
	s.want(1, bearer("/sheets/8", acme1), passed)
	s.want(1, bearer("/sheets/7", birch), passed)
	time.Sleep(20 * time.Second)
	s.want(10, bearer("/sheets/7", acme1), limited(10))
	time.Sleep(10 * time.Second)
	s.want(1, bearer("/sheets/7", acme1), passed)

	time.Sleep(time.Second)
	for sheet := range 4 {
		s.want(5, bearer(fmt.Sprint("/sheets/", sheet), acme1), passed)
	}
	s.want(1, bearer("/sheets/9", acme2), limited(60))
	s.want(1, bearer("/me", birch), passed)
	time.Sleep(59 * time.Second)
	s.want(2, bearer("/me", acme1), limited(1))
	time.Sleep(time.Second)
	s.want(1, bearer("/sheets/9", acme1), passed)
}

func freeFailures(s *site) {
	const hobby1, hobby2, business = "tk_example_hobby_1", "tk_example_hobby_2", "tk_example_business"
	with := func(target, key string, headers ...string) call {
		return callOf(target, append(headers, "X-Tickerly-Key", key)...)
	}
	wantMonth := func(c call) {
		if got := s.send(c); got.status != http.StatusTooManyRequests || got.retryAfter < 30*86400 {
			s.t.Fatalf("%v: got %+v, want 429 until the end of January", c, got)
		}
	}
	s.want(10, with("/quote", hobby1, statusHeader, "500"), result{status: 500})
	s.want(5, with("/quote", hobby1, statusHeader, "404"), result{status: 404})
	s.wantLimit(5, callOf("/quote", "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(hobby1+":"))), 60)
	s.wantLimit(10, with("/quote", hobby2), 60) // the address has 30
	s.wantLimit(200, with("/quote", business), 60)

	time.Sleep(time.Minute)
	s.want(160, with("/history/x", business), passed)
	wantMonth(with("/quote", business))
	s.want(18, with("/history/x", hobby1), passed) // 10 credits were used before
	wantMonth(with("/quote", hobby1))
}

func aiModels(s *site) {
	ask := func(model string, tokens int) call {
		c := bearer("POST /v1/chat/completions", "lm_example_starter", tokensHeader, fmt.Sprint(tokens))
		c.body = strings.Replace(prompt, `"m"`, `"`+model+`"`, 1)
		return c
	}
	s.wantLimit(5, ask("lumen-large", 10), 60)
	s.want(10, ask("lumen-small-1", 10), passed)
	s.wantLimit(9, ask("lumen-small-2", 10), 60) // all models together

	time.Sleep(time.Minute)
	s.want(10, ask("lumen-small-1", 10), passed)
	s.wantLimit(10, ask("lumen-small-2", 10), 60)

	time.Sleep(time.Minute)
	s.wantLimit(2, ask("lumen-large", 1000), 60)
	s.wantLimit(10, ask("lumen-small", 1000), 60)

	time.Sleep(time.Minute)
	s.want(1, ask("lumen-large", 1911), passed) // 30,890 credits were used before
	if got := s.send(ask("lumen-small", 1)); got.status != http.StatusTooManyRequests || got.retryAfter < 30*86400 {
		s.t.Fatalf("with no credits left: got %+v", got)
	}
}

func jwtProxy(s *site) {
	render := func(account, project string) call {
		return callOf("POST /projects/"+project+"/render", "X-Account-Id", account, sleepHeader, "10s")
	}
	wantBusy := func(c call) {
		if got := s.send(c); got.status != http.StatusTooManyRequests {
			s.t.Errorf("%v: got %+v, want 429", c, got)
		}
	}
	var running sync.WaitGroup
	begin := func(c call) {
		running.Go(func() { s.want(1, c, passed) })
		time.Sleep(time.Second)
	}
	begin(render("auth0|42", "7"))
	wantBusy(render("auth0|42", "007"))
	begin(render("auth0|42", "8"))
	begin(render("auth0|42", "9"))
	wantBusy(render("auth0|42", "10"))
	begin(render("auth0|43", "7"))
	running.Wait()
	s.want(57, callOf("/projects", "X-Account-Id", "auth0|42"), passed)
	wantBusy(callOf("/projects", "X-Account-Id", "auth0|42"))

	login := func(address, email string) call {
		return callOf("POST /login?email="+email, "X-Forwarded-For", address)
	}
	s.want(2, login("192.0.2.1", "ann@x.example"), passed)
	s.wantLimit(1, login("192.0.2.2", "Ann@X.example"), 3600)
	for i := range 8 {
		s.want(1, login("192.0.2.1", fmt.Sprint(i, "@x.example")), passed)
	}
	s.want(1, login("192.0.2.1", "bob@x.example"), limited(60))
}

func tokenBucket(s *site) {
	const basic, plus = "cl_example_basic", "cl_example_plus"
	s.wantLimit(40, bearer("/orders", basic), 1)
	for range 200 { // a client that keeps to the rate is never denied
		time.Sleep(500 * time.Millisecond)
		s.want(1, bearer("/orders", basic), passed)
	}
	s.want(1, bearer("/orders", basic), limited(1))
	time.Sleep(10 * time.Second)
	s.wantLimit(20, bearer("/orders", basic), 1)

	s.wantLimit(4, bearer("/search", plus), 5)
	s.wantLimit(396, bearer("/orders", plus), 1)
	time.Sleep(5 * time.Second)
	s.wantLimit(1, bearer("/search", plus), 5)
}

func quarterHour(s *site) {
	const app = "pl_example_app"
	sleepUntilNext(time.Minute)
	time.Sleep(13 * time.Minute)
	s.wantLimit(100, bearer("/activities", app), 60)
	s.wantLimit(100, bearer("POST /activities", app), 60)
	time.Sleep(time.Minute)
	s.wantLimit(100, bearer("/activities", app), 900)
	s.wantLimit(100, bearer("POST /activities", app), 900)
}

func pacificDay(s *site) {
	const project = "rh_example_project"
	s.wantLimit(6, bearer("POST /videos", project), secondsUntil(pacificMidnight))
	s.want(3, bearer("/search", project), passed)
	s.wantLimit(100, bearer("/videos/7", project), secondsUntil(pacificMidnight))
}
