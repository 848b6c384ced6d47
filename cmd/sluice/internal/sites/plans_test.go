package sites

import (
	"fmt"
	"net/http"
	"path/filepath"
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
	"monthly-plans": monthlyPlans,
	"at-once":       atOnce,
	"end-users":     endUsers,

	"key-in-path":     keyInPath,
	"own-error-codes": ownErrorCodes,
	"reported-costs":  reportedCosts,
}

func TestPlans(t *testing.T) {
	files, _ := filepath.Glob(plansFolder + "/*/gateway.yaml")
	if len(files) != len(plans) {
		t.Errorf("deploy/plans has %d examples, and %d have a test", len(files), len(plans))
	}
	for name, test := range plans {
		t.Run(name, func(t *testing.T) {
			onSite(t, readPlan(t, name, "policy.yaml"), readPlan(t, name, "gateway.yaml"), func(s *site) {
				test(s)
				for _, line := range s.Log.Lines("_example_") {
					s.T.Errorf("an API key is in the log: %s", line)
				}
			})
		})
	}
}

func readPlan(t *testing.T, folder, file string) string {
	t.Helper()
	return readFile(t, filepath.Join(plansFolder, folder, file))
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
	s.want(1, callOf("/tiles/1/2/3?access_token=mw_invented"), limited(60))
	time.Sleep(time.Minute + time.Second)
	s.want(5, callOf("/tiles/1/2/3?access_token=mw_invented"), result{status: http.StatusUnauthorized})
	s.want(1, callOf("/tiles/1/2/3?access_token=mw_invented"), limited(60))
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
			s.T.Fatalf("%v: got %+v, want 429 until the end of January", c, got)
		}
	}
	s.want(10, with("/quote", hobby1, statusHeader, "500"), result{status: 500})
	s.want(5, with("/quote", hobby1, statusHeader, "404"), result{status: 404})
	s.wantLimit(5, basic("/quote", hobby1, ""), 60)
	s.wantLimit(10, with("/quote", hobby2), 60) // the address has 30
	s.wantLimit(200, with("/quote", business), 60)

	time.Sleep(time.Minute)
	s.want(160, with("/history/x", business), passed)
	wantMonth(with("/quote", business))
	s.want(18, with("/history/x", hobby1), passed) // 10 credits were used before
	wantMonth(with("/quote", hobby1))
}

func aiModels(s *site) {
	ask := func(model string, tokens int) call { return modelCall("lm_example_starter", model, tokens) }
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
		s.T.Fatalf("with no credits left: got %+v", got)
	}
}

func jwtProxy(s *site) {
	render := func(account, project string) call {
		return callOf("POST /projects/"+project+"/render", "X-Account-Id", account, sleepHeader, "10s")
	}
	var running sync.WaitGroup
	begin := func(c call) {
		running.Go(func() { s.want(1, c, passed) })
		time.Sleep(time.Second)
	}
	begin(render("auth0|42", "7"))
	s.wantBusy(render("auth0|42", "007"))
	begin(render("auth0|42", "8"))
	begin(render("auth0|42", "9"))
	s.wantBusy(render("auth0|42", "10"))
	begin(render("auth0|43", "7"))
	running.Wait()
	s.want(57, callOf("/projects", "X-Account-Id", "auth0|42"), passed)
	s.wantBusy(callOf("/projects", "X-Account-Id", "auth0|42"))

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

func monthlyPlans(s *site) {
	const free, project, acme1, acme2 = "ip_example_free", "ip_example_project", "ip_example_acme_1", "ip_example_acme_2"
	s.wantLimit(2, bearer("/search", free), 60)
	s.want(10, bearer("/status", free), passed)
	for range 4 {
		s.wantLimit(5, bearer("/pages", free), 60)
		time.Sleep(time.Minute)
	}
	s.wantLimit(5, bearer("/pages", free), secondsUntil(january(2)))

	// Requests that get 403 or 413 count too.
	s.want(1, bearer("/exports/1", project), result{status: http.StatusForbidden})
	s.wantMaxBody(project, 1_000_000)
	s.wantLimit(47, bearer("/pages", project), 60)

	s.wantMaxBody(acme1, 10_000_000)
	s.want(298, bearer("/exports/1", acme1), passed)
	s.wantLimit(300, bearer("/pages", acme2), 60)
	s.want(10, bearer("/search", acme1), passed)
	s.wantLimit(10, bearer("/search", acme2), 60)
	time.Sleep(time.Minute)
	s.wantLimit(400, bearer("/pages", acme1), secondsUntil(january(17)))
}

func atOnce(s *site) {
	const acme1, acme2 = "pw_example_acme_1", "pw_example_acme_2"
	read := basic("/lists", "anyone", acme2)
	s.whileRunning(3, basic("POST /lists", "anyone", acme1), func() {
		s.wantBusy(basic("DELETE /lists/7", "anyone", acme2))
		s.whileRunning(7, read, func() { s.wantBusy(read) })
	})
	s.whileRunning(10, read, func() { s.wantBusy(basic("POST /lists", "anyone", acme1)) })
	s.want(100, read, passed)
}

func endUsers(s *site) {
	const app1, app2 = "cb_example_1", "cb_example_2"
	message := func(key, user string) call { return bearer("POST /messages", key, "X-User-Id", user) }
	for _, user := range []string{"ann", "bob", "cy"} {
		s.wantLimit(10, message(app1, user), 60)
	}
	s.want(1, message(app1, "di"), limited(60)) // the endpoint has had 30
	s.wantLimit(10, message(app2, "ann"), 60)
	s.wantLimit(30, bearer("/messages", app1), 60)
	s.wantLimit(30, bearer("/channels/7", app1), 60)

	s.wantLimit(10, bearer("/sandbox/messages", app1), 60) // the app has had 100
	s.wantLimit(10, bearer("/sandbox/messages", app2), 60)
}
