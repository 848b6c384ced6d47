package sites

import (
	"fmt"
	"net/http"
	"time"
)

// The keys that docs/price-page.md lists.
const freeKey, proKey = "sk_live_free", "sk_live_pro"

// ruleTests has a test for each heading of docs/price-page.md. A site's clock starts at midnight
// UTC on January 1, 2000.
var ruleTests = map[string]func(*site){
	"5 requests a minute, and 25 a day": func(s *site) {
		for range 4 {
			s.wantLimit(5, bearer("/", freeKey), 60)
			time.Sleep(time.Minute)
		}
		s.wantLimit(5, bearer("/", freeKey), secondsUntil(january(2)))
	},
	"2 requests a second, with bursts of 40": func(s *site) {
		s.wantLimit(40, bearer("/", proKey), 1)
		time.Sleep(3 * time.Second)
		s.wantLimit(6, bearer("/", proKey), 1)
	},
	"200 requests every 15 minutes, reset on the quarter hour": func(s *site) {
		sleepUntilNext(14 * time.Minute)
		s.wantLimit(200, bearer("/", proKey), secondsUntil(january(1).Add(15*time.Minute)))
		sleepUntilNext(15 * time.Minute)
		s.wantLimit(200, bearer("/", proKey), 900)
	},
	"100,000 requests a month, renewed on your billing day": func(s *site) {
		s.use(proKey, 99_998)
		s.wantLimit(2, bearer("/", proKey), secondsUntil(january(17)))
	},
	"10,000 requests a day, reset at midnight Pacific time": func(s *site) {
		s.use(proKey, 9_998)
		s.wantLimit(2, bearer("/", proKey), secondsUntil(pacificMidnight))
	},
	"10 requests at a time, and no limit per minute": func(s *site) {
		s.whileRunning(10, bearer("/", proKey), func() { s.wantBusy(bearer("/", proKey)) })
		s.want(100, bearer("/", proKey), passed)
	},
	"Uploads of up to 10 MB": func(s *site) {
		s.wantMaxBody(freeKey, 10_000_000)
	},
	"Send your key as `?api_key=`, or with basic authentication": func(s *site) {
		s.want(3, callOf("/?api_key="+freeKey), passed)
		s.want(3, basic("/", freeKey, ""), passed)
		s.wantLimit(4, bearer("/", freeKey), 60)
	},
	"Limits apply to your account, across all its keys": func(s *site) {
		s.want(40, bearer("/", freeKey), passed)
		s.wantLimit(20, bearer("/", proKey), 60)
	},
	"Higher limits on request": func(s *site) {
		s.wantLimit(600, bearer("/", proKey), 60)
	},
	"Without a key, 3 requests a second from each IP address": func(s *site) {
		s.wantLimit(3, callOf("/"), 1)
		s.wantLimit(10, bearer("/", freeKey), 60)
	},
	"At most 20 requests a second from one IP address, across all keys": func(s *site) {
		s.want(5, bearer("/", freeKey), passed)
		s.want(5, callOf("/"), result{status: http.StatusUnauthorized})
		s.want(5, bearer("/", "sk_live_invented"), result{status: http.StatusUnauthorized})
		s.wantLimit(15, bearer("/", proKey), 1)
	},
	"5 requests a second for each project": func(s *site) {
		s.want(2, bearer("/projects/7", proKey), passed)
		s.wantLimit(3, bearer("PUT /projects/7/files/1", proKey), 1)
		s.wantLimit(5, bearer("/projects/8", proKey), 1)
		s.wantLimit(5, bearer("/projects/7", freeKey), 1)
	},
	"A search counts as 5 requests": func(s *site) {
		s.want(1, bearer("/search", freeKey), passed)
		s.wantLimit(5, bearer("/search/help", freeKey), 60)
	},
	"Search has its own limit of 10 a minute": func(s *site) {
		s.want(5, bearer("/search", proKey), passed)
		s.wantLimit(60, bearer("/", proKey), 60)
		s.wantLimit(5, bearer("/search", proKey), 60)
		s.want(1, bearer("/search", freeKey), result{status: http.StatusForbidden})
	},
	"50 reads and 15 writes at a time": func(s *site) {
		read, write := bearer("/tasks", proKey), bearer("POST /tasks", proKey)
		s.whileRunning(50, read, func() {
			s.wantBusy(read)
			s.want(1, write, passed)
		})
		s.whileRunning(15, write, func() {
			s.wantBusy(write)
			s.whileRunning(50, read, func() { s.wantBusy(read) })
		})
	},
	"Exports need the Pro plan, and status checks don't count": func(s *site) {
		s.want(1, bearer("/exports/1", proKey), passed)
		s.want(20, bearer("/status", freeKey), passed)
		s.want(1, bearer("/exports/1", freeKey), result{status: http.StatusForbidden})
		s.wantLimit(9, bearer("/", freeKey), 60) // the export has counted
	},
	"100,000 tokens a minute, and 5 requests a minute to the large model": func(s *site) {
		s.wantLimit(5, modelCall(proKey, "large", 10_000), 60)
		s.wantLimit(5, modelCall(proKey, "small", 10_000), 60)
		s.want(1, modelCall(freeKey, "large", 10), result{status: http.StatusForbidden})
		s.want(1, modelCall(freeKey, "small", 10), passed)
	},
	"10,000 calls a month, and failed calls are free": func(s *site) {
		s.useMeter(proKey, "calls", 9_998)
		s.want(20, bearer("/", proKey, statusHeader, "404"), result{status: http.StatusNotFound})
		s.wantLimit(2, bearer("/", proKey), secondsUntil(january(32)))
	},
	"If you exceed the limit, you are blocked for five minutes": func(s *site) {
		s.wantLimit(60, bearer("/", proKey), 300)
		time.Sleep(299 * time.Second)
		s.want(1, bearer("/", proKey), limited(1))
		time.Sleep(time.Second)
		s.want(1, bearer("/", proKey), passed)
	},
	"Each symbol in a request costs 2 credits": func(s *site) {
		s.want(1, bearer("/quotes?symbol=A,B&symbol=C", freeKey), passed)
		s.wantLimit(2, bearer("/quotes", freeKey), 60)
	},
	"60 requests a minute, and 500,000 characters a month": func(s *site) {
		s.wantLimit(2, bearer("POST /translate", proKey, reportHeader, "X-Characters: 300000"), secondsUntil(january(32)))
		s.wantLimit(58, bearer("/", proKey), 60)
	},
	"`Requests-Left` shows what is left of today, and you get 402 when that is 0": func(s *site) {
		s.wantResponse(bearer("/", freeKey), 200, "", "Requests-Left", "99", "X-RateLimit-Limit", "")
		s.wantLimit(9, bearer("/", freeKey), 60)
		for range 9 {
			time.Sleep(time.Minute)
			s.use(freeKey, 10)
		}
		s.wantResponse(bearer("/", freeKey), 402, fmt.Sprintf(`{"error": "quota_exceeded", "limit": 100, "reset": %d}`, january(2).Unix()), "Requests-Left", "0")
	},
	"Call `/usage` to see what you have used": func(s *site) {
		s.want(3, bearer("/", proKey), passed)
		s.wantResponse(bearer("/usage", proKey), 200, `{"plan": "pro", "used": 3, "limit": 60}`)
	},
	"Put your key in the URL, as in `/v1/KEY/rates`": func(s *site) {
		s.want(4, callOf("/v1/"+freeKey+"/rates"), passed)
		s.wantLimit(6, bearer("/status", freeKey), 60)
	},
	"2 requests a second with bursts of 40, 1,000 an hour, and 5,000 credits a month": combinedRules,
}

func twoPlans(s *site) {
	s.wantLimit(10, bearer("/", freeKey), 60)
	s.want(1, bearer("/", proKey, statusHeader, "418"), result{status: http.StatusTeapot})
	s.wantLimit(59, bearer("/", proKey), 60)
	s.want(1, bearer("/", "sk_live_invented"), result{status: http.StatusUnauthorized})
}

func combinedRules(s *site) {
	s.want(10, bearer("/reports/1", proKey, statusHeader, "500"), result{status: http.StatusInternalServerError})
	s.want(10, bearer("/reports/1", proKey), passed)
	s.wantLimit(20, bearer("/", proKey), 1)

	time.Sleep(20 * time.Second)
	s.useMeter(proKey, "hourly", 958)    // leaves 2
	s.useMeter(proKey, "credits", 4_869) // leaves 11
	s.wantLimit(1, bearer("/reports/1", proKey), secondsUntil(january(32)))
	s.want(1, bearer("/", proKey, statusHeader, "404"), result{status: http.StatusNotFound})
	s.want(1, bearer("/", proKey), limited(3580))
}
