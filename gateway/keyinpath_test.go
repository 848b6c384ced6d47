package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/limiter/contract"
)

// These keys have no prefix, so the gateway can hide them only if it has found them.
const (
	harbor = "harbor-0123456789abcdef"
	dotted = "dotted.0123456789abcdef"
	sunken = "sunken-0123456789abcdef"
)

var harborPolicy = `
tiers: {pro: {windows: [{limit: 1000}], max_body: 2KiB}}
default_tier: pro
keys:
` + listing(harbor, "tier: pro") + listing(dotted, "tier: pro") + listing(pro, "tier: pro") + listing(sunken, "tier: pro, status: revoked")

const harborRoutes = `key_from: [bearer, {path: key}, {body: auth_key}]
cors: {origins: ["https://app.example"]}
routes:
  - {pattern: "/v1/{key}/"}
  - {pattern: "GET /v1/{key}/tides", cost: 5}
  - {pattern: "/v1/{key}/export/", cost: 3}
  - {pattern: "/find/{key}/"}
  - {pattern: "/find/{term}/all"}
  - {pattern: /v1/maps/, cost: 2}
  - {pattern: /v1/maps/tides, cost: 2}
  - {pattern: "GET /v1/{key}/balance", respond: {body: "${used}"}, cost: 4}
  - {pattern: /v1/status, public: true}
  - {pattern: "/quota/{key}"}
  - {pattern: "/open/{key}/", public: true}
  - {pattern: /open/, public: true}
`

func TestKeyInAPathOrAForm(t *testing.T) {
	for _, c := range []struct {
		request, bearer, form string
		status                int
		payer                 string
		cost                  uint32
	}{
		{"GET /v1/" + harbor + "/tides", "", "", 200, harbor, 5},
		{"GET /find/" + harbor + "/all", "", "", 200, harbor, 1},
		{"GET /V1//%68" + harbor[1:] + "/Tides.json", "", "", 200, harbor, 5},
		{"GET /x/../v1%2F" + harbor + ";v=1/tides", "", "", 200, harbor, 5},
		{"GET /quota/" + harbor + ".json", "", "", 200, harbor, 1},
		{"GET /quota/" + dotted, "", "", 200, dotted, 1},
		{"GET /v1/maps/north", harbor, "", 200, harbor, 2},
		{"GET /v1/maps/export/", harbor, "", 200, harbor, 3},
		{"GET /v1/maps/tides", harbor, "", 200, harbor, 5},
		{"GET /v1/" + harbor + "/balance", "", "", 200, harbor, 4},
		{"GET /v1/status", "", "", 200, harbor, 0},
		{"GET /v1/" + harbor + "/tides", pro, "", 401, harbor, 0},
		{"GET /v1/" + harbor + "/../" + pro + "/tides", "", "", 401, harbor, 0},
		{"GET /open/" + sunken + "/x", "", "", 401, harbor, 0},
		{"GET /open/x/..%2F" + sunken + "%20/x", "", "", 401, harbor, 0},
		{"GET /v2/" + harbor + "/tides", "", "", 401, harbor, 0},

		{"POST /translate", "", "text=a&auth_key=" + harbor, 200, harbor, 1},
		{"POST /translate", "a-session-token", "AUTH.KEY[]=" + harbor, 200, harbor, 1},
		{"POST /v1/" + harbor + "/tides", "", "x=" + strings.Repeat("a", 1000) + "&_method=GET", 200, harbor, 5},
		{"POST /translate", harbor, "auth_key=" + pro, 401, harbor, 0},
		{"POST /open/", "", "auth_key=%zz&auth_key=" + sunken, 401, harbor, 0},
		{"POST /translate", "", `{"auth_key":"` + harbor + `"}`, 401, harbor, 0},
		{"POST /translate", "", "auth_key=" + harbor + "&x=" + strings.Repeat("a", 2048), 413, harbor, 1},
		{"POST /translate", "", "auth_key=" + harbor + "&x=" + strings.Repeat("a", mebibyte), 413, harbor, 0},
		{"POST /translate", "", strings.Repeat("auth_key="+harbor+"&", 200), 400, harbor, 0},
	} {
		runInBubble(t, fmt.Sprintf("%s %.40s", c.request, c.form), func(t *testing.T) {
			r := newRig(t, files(t, harborPolicy, harborRoutes))
			lines := r.logAccess(t)
			method, path, _ := strings.Cut(c.request, " ")
			var id header
			if id.name = "X-Other"; strings.Contains(path+c.form, harbor) && !strings.HasPrefix(c.form, "{") {
				id = header{contract.HeaderRequestID, harbor}
			}
			res := r.request(t, method, path, c.bearer, chunked(c.form), asForm, id)
			if res.status != c.status {
				t.Errorf("status %d, want %d: %s", res.status, c.status, res.body)
			}
			r.wantUsed(t, c.payer, "requests", c.cost)
			r.wantPromptMemory(t, 0)
			r.logs.want(t, "request", 1)
			if text := fmt.Sprint(r.logs, lines(), res.header, string(res.body)); strings.Contains(text, "0123456789abcdef") {
				t.Errorf("a key shows in %s", text)
			}
		})
	}
}

func TestOnlyFormsAreReadForAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, harborPolicy, harborRoutes))
		if _, _, res := r.beginBody(t, "/translate", ""); res.StatusCode != http.StatusUnauthorized {
			t.Errorf("status %d", res.StatusCode)
		}
	})
}

func TestResponseToAKeyInThePathIsPrivate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, harborPolicy, harborRoutes)
		s.upstream = func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Cache-Control", "public, max-age=60") }
		h := newRig(t, s).wantStatus(t, http.StatusOK, "/open/"+harbor+"/x", "").header
		if !strings.Contains(h.Get("Cache-Control"), "private") || h.Get("Vary") != "Authorization" {
			t.Error(h)
		}
	})
}

func TestPreflightWithAKeyInThePath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, harborPolicy, harborRoutes))
		for _, c := range []struct {
			origin, key string
			status      int
		}{{"https://app.example", sunken, 200}, {"https://other.example", sunken, 401}, {"https://other.example", harbor, 200}} {
			res := r.request(t, "OPTIONS", "/v1/"+c.key+"/tides", "", nil, header{"Origin", c.origin}, header{"Access-Control-Request-Method", "GET"})
			if res.status != c.status {
				t.Errorf("%v: status %d", c, res.status)
			}
		}
		r.wantUsed(t, harbor, "requests", 0)
	})
}

func TestUpstreamsKeyInAPathOrAForm(t *testing.T) {
	const own = "up%2Fstream%2B0123456789"
	for _, c := range []struct {
		request, bearer, form string
		want                  string // the target, Content-Length, body and key headers that the upstream gets; "": the client gets 400
	}{
		{"GET /v1/" + harbor + "/a%2Fb?x=1", "", "", "/v1/" + own + "/a%2Fb?x=1 0  []"},
		{"GET /v1/maps/north", harbor, "", "/v1/maps/north 0  [Bearer up/stream+0123456789]"},
		{"TRACE /v1/" + harbor + "/x", "", "", "/v1/-/x 0  []"},
		{"GET /open/made-up/x", "", "", "/open/-/x 0  []"},
		{"GET /find/" + harbor + "/all", "", "", ""},
		{"GET /v1/" + harbor + "/../../echo", "", "", ""},
		{"GET /V1/" + harbor + "/x", "", "", ""},

		{"POST /t", "", "a=1&auth_key=" + harbor + "&b=2", "/t 41 a=1&auth_key=" + own + "&b=2 []"},
		{"POST /t", "", "text=repeat;auth_key=" + harbor, "/t 21 text=repeat;auth_key= []"},
		{"POST /open/", "", "auth_key=made-up", "/open/ 9 auth_key= []"},
		{"POST /open/", "", "auth_key=", "/open/ 9 auth_key= []"},
	} {
		runInBubble(t, c.request+" "+c.form, func(t *testing.T) {
			var got string
			s := files(t, harborPolicy, "upstream_key_file: upstream.key\n"+harborRoutes)
			load := s.config
			s.config = func(c *config.Config) {
				load(c)
				c.UpstreamKey = "up/stream+0123456789"
			}
			s.upstream = func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				got = fmt.Sprintf("%s %d %s %v", r.RequestURI, r.ContentLength, body, append(r.Header["Authorization"], r.Header["X-Api-Key"]...))
				w.Header().Set("Location", r.RequestURI)
				http.Error(w, "not found: "+r.RequestURI+string(body), http.StatusNotFound)
			}
			method, path, _ := strings.Cut(c.request, " ")
			res := newRig(t, s).request(t, method, path, c.bearer, strings.NewReader(c.form), asForm)
			if got != c.want || (res.status == http.StatusBadRequest) != (c.want == "") {
				t.Errorf("status %d, and the upstream got %q, want %q", res.status, got, c.want)
			}
			if text := fmt.Sprint(res.header, string(res.body)); strings.Contains(text, own) {
				t.Errorf("the client sees the upstream's key: %s", text)
			}
		})
	}
}
