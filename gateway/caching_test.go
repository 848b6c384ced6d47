package gateway_test

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
)

// keyHeaders is what a response varies by without key_from.
const keyHeaders = "Authorization, X-Api-Key"

// cachingRig returns a rig whose upstream responds with the headers in the query, and with 304 to a
// conditional request.
func cachingRig(t *testing.T, more string) *rig {
	t.Helper()
	s := files(t, `
tiers: {plan: {windows: [{limit: 100}], meters: {search: [{limit: 50}]}}}
default_tier: plan
`, more+`
routes:
  - {pattern: /public, public: true, meters: {search: 1}}
  - {pattern: /health, public: true, unlimited: true}
  - {pattern: /jobs, unlimited: true}
  - {pattern: /expensive, cost: 100}
  - {pattern: GET /usage, show: usage}
`)
	s.upstream = func(w http.ResponseWriter, r *http.Request) {
		for name, values := range r.URL.Query() {
			if name != "api_key" {
				w.Header()[name] = values
			}
		}
		if r.Header.Get("If-None-Match") != "" {
			w.WriteHeader(http.StatusNotModified)
			return
		}
		io.WriteString(w, "export")
	}
	return newRig(t, s)
}

func (r result) wantHeader(t *testing.T, name, want string) {
	t.Helper()
	if got := strings.Join(r.header.Values(name), "|"); got != want {
		t.Errorf("status %d: %s is %q, want %q", r.status, name, got, want)
	}
}

func TestResponseToAKeyIsPrivate(t *testing.T) {
	shared := url.Values{
		"Cache-Control": {"public, s-maxage=600, max-age=60"}, "Cdn-Cache-Control": {"max-age=600"},
		"Surrogate-Control": {"max-age=600"}, "X-Accel-Expires": {"600"},
	}.Encode()
	synctest.Test(t, func(t *testing.T) {
		r := cachingRig(t, allSources)
		for query, headers := range map[string][]header{
			"&api_key=" + pro: nil,
			"&A=bearer":       {{"Authorization", "Bearer " + pro}},
			"&A=basic":        {basic(pro + ":")},
			"&A=header":       {{"X-Auth-Token", pro}},
			"&A=id":           {{"X-Customer-Id", "42"}},
		} {
			for _, path := range []string{"/", "/jobs", "/public"} {
				res := r.wantStatus(t, 200, path+"?"+shared+query, "", headers...)
				if path != "/jobs" { // which is unlimited
					res.wantHeaders(t)
				}
				res.wantHeader(t, "Cache-Control", "private, max-age=60")
				res.wantHeader(t, "Cdn-Cache-Control", "no-store")
				res.wantHeader(t, "Surrogate-Control", "no-store")
				res.wantHeader(t, "X-Accel-Expires", "0")
				res.wantHeader(t, "Vary", "Authorization, X-Auth-Token, X-Customer-Id")
			}
		}
	})
}

func TestPrivateResponseKeepsTheClientsOwnCaching(t *testing.T) {
	for _, more := range []string{"", "limiting: off"} {
		runInBubble(t, more, func(t *testing.T) {
			r := cachingRig(t, more)
			r.wantStatus(t, 200, "/", pro).wantHeader(t, "Cache-Control", "private")
			r.wantStatus(t, 200, "/?Cache-Control=no-store", pro).wantHeader(t, "Cache-Control", "no-store")
			res := r.wantStatus(t, 200, "/?Expires=tomorrow&Vary=Accept", pro)
			res.wantHeader(t, "Cache-Control", "private")
			res.wantHeader(t, "Expires", "tomorrow")
			res.wantHeader(t, "Vary", "Accept, "+keyHeaders)
			// The header of a 304 would replace the one that the client has stored.
			r.wantStatus(t, 304, "/", pro, header{"If-None-Match", "1"}).wantHeader(t, "Cache-Control", "")
			r.wantStatus(t, 304, "/?Cache-Control=public", pro, header{"If-None-Match", "1"}).wantHeader(t, "Cache-Control", "private")
		})
	}
}

func TestOwnResponsesAreNeverStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := cachingRig(t, "")
		r.wantStatus(t, 200, "/expensive", pro)
		r.wantStatus(t, 429, "/", pro).wantHeader(t, "Cache-Control", "no-store")
		r.wantStatus(t, 401, "/", "").wantHeader(t, "Cache-Control", "no-store")
		r.wantStatus(t, 200, "/usage", pro).wantHeader(t, "Cache-Control", "no-store")
	})
}

func TestPublicResponseIsSharedOnlyWithoutLimitHeaders(t *testing.T) {
	wantNoLimits := func(t *testing.T, res result) {
		t.Helper()
		for name := range res.header {
			if strings.Contains(strings.ToLower(name), "ratelimit") {
				t.Errorf("status %d: a shared cache could store %s", res.status, name)
			}
		}
	}
	synctest.Test(t, func(t *testing.T) {
		r := cachingRig(t, "")
		for _, path := range []string{"/public", "/health"} {
			res := r.wantStatus(t, 200, path+"?Cache-Control=public,max-age=60", "")
			res.wantHeader(t, "Cache-Control", "public,max-age=60")
			res.wantHeader(t, "Vary", "")
			wantNoLimits(t, res)

			if res = r.wantStatus(t, 200, path, ""); path == "/health" { // which is unlimited
				res.wantUncounted(t)
			} else {
				res.wantHeaders(t)
			}
			res.wantHeader(t, "Cache-Control", "private")

			// These could update a response that a cache shares.
			wantNoLimits(t, r.wantStatus(t, 304, path, "", header{"If-None-Match", "1"}))
			wantNoLimits(t, r.wantStatus(t, 304, path, pro, header{"If-None-Match", "1"}))
		}
		r.wantStatus(t, 200, "/public", "").wantHeader(t, "X-RateLimit-Limit-Search", "50")
	})
}

func TestResponseToAnythingInThePlaceOfAKeyIsPrivate(t *testing.T) {
	const shared = "?Cache-Control=public,max-age=60"
	synctest.Test(t, func(t *testing.T) {
		r := cachingRig(t, "key_prefixes: [sk_live_]\n")
		for _, h := range []header{{"Authorization", "Bearer sk_test_a"}, {"Authorization", "Token a"}, {"X-Api-Key", "sk_live_é"}, basic("ann:secret")} {
			for _, path := range []string{"/public", "/health"} {
				res := r.wantStatus(t, 200, path+shared, "", h)
				res.wantHeader(t, "Cache-Control", "private, max-age=60")
				res.wantHeader(t, "Vary", keyHeaders)
			}
		}
	})
	synctest.Test(t, func(t *testing.T) {
		cachingRig(t, allSources).wantStatus(t, 200, "/public"+shared+"&api_key=other", "").wantHeader(t, "Cache-Control", "private, max-age=60")
	})
}
