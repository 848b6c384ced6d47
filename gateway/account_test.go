package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

// The three kinds of route that differ in which headers concern the account.
var accountRoutes = map[string]func(*config.Config){
	"no upstream key": func(*config.Config) {},
	"ordinary":        withProviderKey,
	"model": func(c *config.Config) {
		c.UpstreamKey, c.Routes = providerKey, []route.Rule{{Pattern: "/", API: "openai"}}
	},
}

// wantPassed requires that h has exactly those headers that may pass on this kind of route.
func wantPassed(t *testing.T, h http.Header, route, account, model, other string) {
	t.Helper()
	for names, want := range map[string]bool{account: route == "no upstream key", model: route != "model", other: true} {
		for name := range strings.FieldsSeq(names) {
			if got := h.Get(name) != ""; got != want {
				t.Errorf("%s passes: %v, want %v", name, got, want)
			}
		}
	}
}

func TestCustomersCannotChooseTheAccount(t *testing.T) {
	const (
		account = "OpenAI-Organization OpenAI_Project anthropic-workspace-id api-key Api_Key X-Goog-Api-Key X-Goog-User-Project " +
			"Ocp-Apim-Subscription-Key x-litellm-api-key x-litellm-tags x-pass-openai-project Helicone-Auth"
		model = "Cookie X-Title HTTP-Referer X-Auth-Token"
		other = "anthropic-beta anthropic-version OpenAI-Beta x-litellm-timeout X-Organization"
	)
	for route, config := range accountRoutes {
		runInBubble(t, route, func(t *testing.T) {
			var got http.Header
			r := newRig(t, setup{config: config, upstream: func(_ http.ResponseWriter, req *http.Request) { got = req.Header }})
			headers := []header{{"Sec-WebSocket-Protocol", "realtime, openai-organization.org-1, openai-beta.realtime-v1"}}
			for name := range strings.FieldsSeq(account + " " + model + " " + other) {
				headers = append(headers, header{name, "1"})
			}
			r.request(t, "GET", "/", free, nil, headers...)
			wantPassed(t, got, route, account, model, other)
			if p := got.Get("Sec-WebSocket-Protocol"); route != "no upstream key" && p != "realtime, openai-beta.realtime-v1" {
				t.Errorf("the subprotocols are %s", p)
			}
		})
	}
}

func TestCustomersDoNotSeeTheAccount(t *testing.T) {
	const (
		account = "Openai-Organization openai_project Anthropic-Organization-Id Anthropic-Ratelimit-Tokens-Limit " +
			"X-Ratelimit-Remaining-Tokens X-Litellm-Key-Spend Llm_provider-Openai-Organization"
		model = "Set-Cookie X-Ratelimit-Used X-Ms-Region"
		other = "Openai-Processing-Ms Request-Id X-Litellm-Call-Id"
	)
	fields := "X-Echo: " + providerKey + "\r\n" + strings.Join(strings.Fields(account+" "+model+" "+other), ": 1\r\n") + ": 1\r\n"
	const apiError = `{"error":{"message":"no"}}`
	for place, raw := range map[string]string{
		"header":         "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n" + fields + "\r\n",
		"error":          fmt.Sprintf("HTTP/1.1 400 X\r\nContent-Length: %d\r\n%s\r\n%s", len(apiError), fields, apiError),
		"replaced error": "HTTP/1.1 500 X\r\nContent-Length: 0\r\n" + fields + "\r\n",
		"hint":           "HTTP/1.1 103 X\r\n" + fields + "\r\nHTTP/1.1 204 X\r\n\r\n",
		"trailer":        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n" + fields + "\r\n",
		"upgrade":        "HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" + fields + "\r\n",
	} {
		for route, config := range accountRoutes {
			runInBubble(t, place+", "+route, func(t *testing.T) {
				r := newRig(t, setup{config: config, raw: raw})
				var hint http.Header
				req, _ := http.NewRequestWithContext(withHints(t.Context(), func(h http.Header) { hint = h }), "GET", r.url, nil)
				req.Header = http.Header{"X-Api-Key": {free}, "Connection": {"Upgrade"}, "Upgrade": {"websocket"}}
				res, err := r.transport.RoundTrip(req)
				if err != nil {
					t.Fatal(err)
				}
				defer res.Body.Close()
				got := res.Header
				switch place {
				case "hint":
					got = hint
				case "trailer":
					io.Copy(io.Discard, res.Body)
					got = res.Trailer
				}
				wantPassed(t, got, route, account+" X-Echo", model, other)
			})
		}
	}
}

func TestAHiddenHeaderStillSetsTheCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{raw: "HTTP/1.1 204 X\r\nX-Litellm-Units: 2\r\n\r\n", config: func(c *config.Config) {
			c.UpstreamKey, c.Routes = providerKey, []route.Rule{{Pattern: "/", Cost: 5, CostFrom: reportedIn("X-Litellm-Units")}}
		}})
		r.request(t, "GET", "/", free, nil)
		if left := r.left(t, free); left != 8 {
			t.Errorf("%d units are left, want 8", left)
		}
	})
}

func TestUpstreamKeyHeader(t *testing.T) {
	for name, want := range map[string]string{
		"authorization": "Bearer KEY||||", "X-Api-Key": "|KEY|||", "api-key": "||KEY||", "X-Own-Key": "|||KEY|",
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := newRig(t, setup{
				config: func(c *config.Config) { c.UpstreamKey, c.UpstreamKeyHeader = providerKey, name },
				upstream: func(w http.ResponseWriter, req *http.Request) {
					var all []string
					for _, name := range []string{"Authorization", "X-Api-Key", "Api-Key", "X-Own-Key", "X_Own_Key"} {
						all = append(all, strings.Join(req.Header.Values(name), ","))
					}
					io.WriteString(w, strings.ReplaceAll(strings.Join(all, "|"), providerKey, "KEY"))
				},
			})
			forged := header{strings.ReplaceAll(name, "-", "_"), "forged"}
			for _, key := range []header{{"Authorization", "Bearer " + free}, {"X-Api-Key", free}} {
				headers := []header{key}
				if name == "X-Own-Key" {
					headers = append(headers, forged)
				}
				if got := r.request(t, "GET", "/", "", nil, headers...).body; string(got) != want {
					t.Errorf("with %s the upstream got %s, want %s", key.name, got, want)
				}
			}
			if got := r.request(t, "GET", "/public", "", nil, header{name, "forged"}).body; string(got) != "||||" {
				t.Errorf("without a key the upstream got %s", got)
			}
		})
	}
}

func TestShortUpstreamKeys(t *testing.T) {
	for key, want := range map[string]struct {
		visible  bool
		warnings int
	}{"none": {true, 1}, "s3cret": {false, 1}, providerKey: {false, 0}} {
		runInBubble(t, key, func(t *testing.T) {
			r := modelRig(t, setup{config: func(c *config.Config) { c.UpstreamKey = key }, upstream: func(w http.ResponseWriter, req *http.Request) {
				w.Header().Set("Accept-Ranges", key)
				replying(400, `{"error":{"message":"tool_choice must be auto or `+key+`"}}`)(w, req)
			}})
			res := r.post(t, chatPath, free, chat)
			if strings.Contains(string(res.body), key) != want.visible || (res.header.Get("Accept-Ranges") == key) != want.visible {
				t.Errorf("header %v, body %s", res.header, res.body)
			}
			r.logs.want(t, "the key in upstream_key_file ", want.warnings)
		})
	}
}

func TestInvalidUpstreamFields(t *testing.T) {
	const withKey = "upstream_key_file: provider.key\n"
	for config, want := range map[string]string{
		"upstream_key_header: api-key":                         "line 1: upstream_key_header: has no effect without",
		withKey + "upstream_key_header: 'Authorization: hush'": "upstream_key_header: must be a header name only",
		withKey + "upstream_key_header: hush-0123456789abcdef": "upstream_key_header: must be a header name only",
		withKey + "upstream_key_header: Bearer":                "use Authorization",
		withKey + "upstream_key_header: Content_Length":        "upstream_key_header: this header is reserved",
		withKey + "upstream_key_header: host":                  "upstream_key_header: this header is reserved",
		"upstream_proxy: proxy:3128":                           "upstream_proxy: must be one",
		"upstream_proxy: ftp://me:hush@proxy":                  "upstream_proxy: must be one",
		"upstream_proxy: http://me:1/hush@proxy":               "upstream_proxy: must be one",
		"upstream_proxy: http://me:hush%@proxy":                "upstream_proxy: must be one",
		"upstream_proxy: http://me:hush@proxy:99999":           "upstream_proxy: must be one",
		"upstream_proxy: ['http://me:hush@proxy']":             "upstream_proxy: must be",
		"{upstream_proxy:http://me:hush@proxy}":                "unknown field",
		"routes: [{pattern: /, max_answer_reservation: 5}]":    "max_answer_reservation: has no effect without usage",
		"routes: [{pattern: /, max_answer_reservation: 0}]":    "max_answer_reservation: must be from 1 to 1000000000",
	} {
		if _, err := loadWithKey(t, config, "hush-0123456789abcdef"); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v", config, err)
		}
	}
}
