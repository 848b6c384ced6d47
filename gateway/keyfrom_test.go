package gateway_test

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

const (
	hundredAndThree = `
tiers: {plan: {windows: [{limit: 100, per: 1h}]}, visitors: {windows: [{limit: 3, per: 1h}]}}
default_tier: plan
`
	allSources = `
key_from: [bearer, basic, {scheme: Token}, {header: X-Auth-Token}, {query: api_key}, {trusted_header: X-Customer-Id}]
trusted_proxies: [127.0.0.1]
key_prefixes: [sk_live_]
`
)

func basic(credentials string) header {
	return header{"Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte(credentials))}
}

func TestKeyHasOneCountWhateverItsSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, hundredAndThree, allSources))
		r.wantStatus(t, 200, "/", pro)
		r.wantStatus(t, 200, "/", "", basic(pro+":"))
		r.wantStatus(t, 200, "/", "", header{"Authorization", "TOKEN " + pro})
		r.wantStatus(t, 200, "/", "", header{"X-Auth-Token", pro})
		r.wantStatus(t, 200, "/?a=1&api_key="+strings.ReplaceAll(pro, "_", "%5F"), "")
		r.wantStatus(t, 200, "/", "", header{"X-Customer-Id", pro})
		r.wantStatus(t, 200, "/?api_key="+pro, pro)
		r.wantStatus(t, 401, "/", "", header{"X-Api-Key", pro}) // not listed
		r.wantUsed(t, pro, "requests", 7)
	})
}

func TestTwoDifferentKeysGet401(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, hundredAndThree, allSources))
		r.wantStatus(t, 401, "/?api_key="+free, pro)
		r.wantStatus(t, 401, "/?api_key="+free+"&api_key="+pro, "")
		r.wantStatus(t, 401, "/?api_key="+free+";API%5FKEY="+pro, "")
		r.wantStatus(t, 401, "/?api_key=%zz", pro)
		r.wantStatus(t, 401, "/", "", header{"X-Auth-Token", pro}, header{"X_auth_token", free})
		r.wantStatus(t, 401, "/", pro, basic(free+":"))
		r.wantStatus(t, 401, "/?api_key="+pro, "", header{"Authorization", "Basic !" + basic(free + ":").value[6:]})
		r.wantStatus(t, 401, "/", pro, header{"X-Customer-Id", "42"})
		r.wantStatus(t, 401, "/", "", header{"X-Customer-Id", "42"}, header{"X-Customer-Id", "43"})
		r.wantStatus(t, 401, "/", "", header{"X-Customer-Id", "ip:192.0.2.1"})
		r.wantUsed(t, pro, "requests", 0)
		r.wantUsed(t, free, "requests", 0)
	})
}

// Python's HTTPBasicAuthHandler sends each request without a key first.
func TestClientsThatWaitForAChallenge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, strings.Replace(hundredAndThree, "3, per: 1h", "3, per: 1m", 1), "key_from: [basic, {scheme: Token}]\nanonymous: {tier: visitors}"))
		for range 10 {
			got := r.wantStatus(t, 401, "/", "").header.Values("WWW-Authenticate")
			if !slices.Equal(got, []string{`Basic realm="api"`, `Token realm="api"`}) {
				t.Fatalf("the challenges are %q", got)
			}
			r.wantStatus(t, 200, "/", "", basic(pro+":"))
		}
		for _, status := range []int{401, 401, 401, 429} { // guesses still count for the address
			r.wantStatus(t, status, "/", "", basic("a guess:"))
		}
	})
}

func TestPlaceholderPasswords(t *testing.T) {
	runInBubble(t, "user", func(t *testing.T) {
		r := newRig(t, files(t, hundredAndThree, "key_from: [basic]"))
		r.wantStatus(t, 200, "/", "", basic("keyA:X"))
		r.wantStatus(t, 200, "/", "", basic("keyB:X"))
		r.wantUsed(t, "keyA", "requests", 1)
		r.wantUsed(t, "keyB", "requests", 1)
		r.wantUsed(t, "X", "requests", 0)
	})
	runInBubble(t, "password", func(t *testing.T) {
		r := newRig(t, files(t, hundredAndThree, "key_from: [{basic: password}]"))
		r.wantStatus(t, 200, "/", "", basic("user:abc:def"))
		r.wantUsed(t, "abc:def", "requests", 1)
		r.wantUsed(t, "abc", "requests", 0)
		r.wantStatus(t, 200, "/", "", basic("user:abc"))
		r.wantUsed(t, "abc", "requests", 1)
	})
}

func TestPlusInAKeyInTheQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, hundredAndThree, "key_from: [{query: api_key}]"))
		r.wantStatus(t, 200, "/?api_key=ab+cd/ef=", "")
		r.wantStatus(t, 200, "/?api_key=ab%2Bcd%2Fef%3D", "")
		r.wantUsed(t, "ab+cd/ef=", "requests", 2)
	})
}

func TestKeyAsAParameterOfItsScheme(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, hundredAndThree, "key_from: [{scheme: Token}]"))
		for _, credentials := range []string{"abc", `token="abc"`, "token=abc", `token="abc", nonce="def"`} {
			r.wantStatus(t, 200, "/", "", header{"Authorization", "Token " + credentials})
		}
		r.wantStatus(t, 401, "/", "", header{"Authorization", `Token token="abc", token="def"`})
		r.wantUsed(t, "abc", "requests", 4)
	})
}

func TestKeysNeedNoPrefixWithAPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, hundredAndThree, "key_from: [bearer, {query: key}]"))
		for _, key := range []string{"279a2e9d", "279a2e9d:fx", "17|a$b"} {
			r.wantStatus(t, 200, "/", key).wantPassed(t, 100, 99)
		}
		for _, key := range []string{"ip:192.0.2.1", "%69p:192.0.2.1", "@organization%20a", "caf%C3%A9"} {
			r.wantStatus(t, 401, "/?key="+key, "")
		}
	})
}

func TestKeyAloneInAuthorization(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, hundredAndThree, "key_from: [bearer, {header: Authorization}]"))
		r.wantStatus(t, 200, "/", "abc")
		r.wantStatus(t, 200, "/", "", header{"Authorization", "abc"})
		r.wantUsed(t, "abc", "requests", 2)
	})
}

func TestCustomerIDIsNoSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, hundredAndThree+"keys:\n"+listing(pro, "tier: plan"), allSources+"upstream_key_file: upstream.key\nupstream_key_header: Authorization")
		got := recording(&s)
		r := newRig(t, s)
		r.wantStatus(t, 200, "/x?page=42", "", header{"X-Customer-Id", "42"}, header{"X-Page", "42"}, header{"X-Request-Id", "job-42"})
		if h := got.Header; got.URL.RawQuery != "page=42" || h.Get("X-Page") != "42" || h.Get("X-Customer-Id") != "42" ||
			h.Get("X-Request-Id") != "job-42" || h.Get("Authorization") != "Bearer the-key-of-the-upstream" {
			t.Errorf("the upstream got %s %v", got.URL, h)
		}
		r.wantStatus(t, 200, "/x?api_key="+pro+"&page=1&api_key=other", "", header{"X-Auth-Token", pro}, basic(pro+":"))
		if h := got.Header; got.URL.RawQuery != "page=1" || h.Get("X-Auth-Token") != "" || h.Get("Authorization") != "Bearer the-key-of-the-upstream" {
			t.Errorf("the upstream got %s %v", got.URL, h)
		}
	})
}

func TestTrustedHeaderCountsOnlyFromTrustedProxies(t *testing.T) {
	runInBubble(t, "a client", func(t *testing.T) {
		s := files(t, hundredAndThree, strings.Replace(allSources, "127.0.0.1", "10.0.0.0/8", 1))
		got := recording(&s)
		r := newRig(t, s)
		r.wantStatus(t, 401, "/", "", header{"X-Customer-Id", "42"}, header{"X-Forwarded-For", "10.0.0.1"})
		r.wantStatus(t, 200, "/", pro, header{"X-Customer-Id", "42"}, header{"X_customer_id", "42"})
		if h := got.Header; h["X-Customer-Id"] != nil || h["X_customer_id"] != nil {
			t.Errorf("the upstream got %v", h)
		}
		r.wantUsed(t, "42", "requests", 0)
	})
	runInBubble(t, "a client's spelling through the proxy", func(t *testing.T) {
		s := files(t, hundredAndThree, allSources)
		got := recording(&s)
		r := newRig(t, s)
		r.wantStatus(t, 401, "/", "", header{"X_customer_id", "43"})
		r.wantStatus(t, 200, "/", "", header{"X-Customer-Id", "42"}, header{"X_customer_id", "43"})
		if h := got.Header; h.Get("X-Customer-Id") != "42" || h["X_customer_id"] != nil {
			t.Errorf("the upstream got %v", h)
		}
	})
}

func TestConnectionHeaderCannotHideTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, hundredAndThree, allSources)
		got := recording(&s)
		newRig(t, s).wantStatus(t, 200, "/", "", header{"X-Auth-Token", pro}, header{"Connection", "X-Auth-Token"})
		if got.Header.Get("X-Auth-Token") != pro {
			t.Errorf("the upstream got %v", got.Header)
		}
	})
}

func TestKeysOfNewSourcesReachNoLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const key, other = "Zm9vYmFy+secretOfTheClient", "anotherSecretOfTheClient"
		s := files(t, hundredAndThree, "key_from: [bearer, basic, {scheme: Token}, {header: X-Auth-Token}, {query: api_key}]")
		s.at = nowhere
		r := newRig(t, s)
		lines := r.logAccess(t)
		escaped := strings.Replace(key, "+", "%2B", 1)
		r.wantStatus(t, 502, "/"+escaped+"?api_key="+escaped, "")
		r.wantStatus(t, 502, "/"+key, "", basic(key+":"))
		r.wantStatus(t, 502, "/", "", header{"X-Auth-Token", other}, header{"X-Request-Id", "a" + other})
		r.wantStatus(t, 502, "/"+other, "", header{"Authorization", `Token token="` + other + `"`}, header{"X-Request-Id", "a" + other})
		r.wantStatus(t, 401, "/", "", header{"X-Auth-Token", "x," + other}, header{"X-Request-Id", "a" + other})
		r.wantStatus(t, 401, "/"+other+"?api_key="+other, key, header{"X-Request-Id", other})
		all := r.logs.String()
		for _, line := range lines() {
			all += line.text
		}
		if strings.Contains(strings.ToLower(all), "secretoftheclient") || !strings.Contains(all, "upstream failed") {
			t.Errorf("the logs are:\n%s", all)
		}
	})
}
