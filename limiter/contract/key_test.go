package contract_test

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
)

func TestAPIKey(t *testing.T) {
	long := strings.Repeat("k", 256)
	for _, c := range []struct{ authorization, apiKey, want string }{
		{"Bearer sk_live_1", "", "sk_live_1"},
		{"bearer  sk_live_1 ", "", "sk_live_1"},
		{"Bearer\tsk_live_1", "", "sk_live_1"},
		{"Bearer sk_live_1", "sk_live_1", "sk_live_1"},
		{"Bearer sk_live_1", "other", ""}, // who is asked next might take the other
		{"Bearer\tsk_live_1", "other", ""},
		{"Bearer sk_live_1,Bearer sk_live_2", "", ""}, // two headers, joined
		{"", "sk_live_1,sk_live_2", ""},
		{"", "sk live", ""},
		{"", "sk_live_1\x1a", ""},
		{"", "sk_live_1", "sk_live_1"},
		{"Bearer", "sk_live_1", "sk_live_1"},
		{"Bearer  ", "sk_live_1", "sk_live_1"}, // a blank one hides no other
		{"Basic dXNlcg==", "sk_live_1", "sk_live_1"},
		{"Basic dXNlcg==", "", ""},
		{"", "", ""},
		{"", long, long},
		{"", long + "k", ""},
		{"Bearer " + long + "k", "sk_live_1", "sk_live_1"}, // a user's token
		{"Bearer sk_live_2;" + long, "sk_live_1", ""},      // an API might cut a key out of it
		{"", "caf\xe9", ""},
		{"Bearer caf\xe9", "", ""},
		{"", "schlüssel", "schlüssel"},
	} {
		if got := contract.APIKey(c.authorization, c.apiKey); got != c.want {
			t.Errorf("%q, %q: %q, want %q", c.authorization, c.apiKey, got, c.want)
		}
	}
}

func TestKeyOf(t *testing.T) {
	long := "sk_live_" + strings.Repeat("x", 248)
	sk := []string{"sk_live_"}
	for _, c := range []struct {
		name     string
		prefixes []string
		headers  http.Header
		want     string
	}{
		{"bearer", sk, http.Header{"Authorization": {"Bearer sk_live_a-B_9"}}, "sk_live_a-B_9"},
		{"scheme in capitals, blanks", sk, http.Header{"Authorization": {"BEARER   sk_live_a "}}, "sk_live_a"},
		{"longest", sk, http.Header{"Authorization": {"Bearer " + long}}, long},
		{"too long", sk, http.Header{"Authorization": {"Bearer " + long + "x"}}, ""},
		{"none", sk, http.Header{}, ""},
		{"no token", sk, http.Header{"Authorization": {"Bearer "}}, ""},
		{"prefix alone", sk, http.Header{"Authorization": {"Bearer sk_live_"}}, ""},
		{"another prefix", sk, http.Header{"Authorization": {"Bearer sk_test_a"}}, ""},
		{"prefix in capitals", sk, http.Header{"Authorization": {"Bearer SK_LIVE_a"}}, ""},
		{"no scheme", sk, http.Header{"Authorization": {"sk_live_a"}}, ""},
		{"another scheme", sk, http.Header{"Authorization": {"Basic sk_live_a"}}, ""},
		{"a blank in it", sk, http.Header{"Authorization": {"Bearer sk_live_a b"}}, ""},
		{"joined headers", sk, http.Header{"Authorization": {"Bearer sk_live_a,sk_live_b"}}, ""},
		{"not ASCII", sk, http.Header{"Authorization": {"Bearer sk_live_é"}}, ""},
		{"two headers", sk, http.Header{"Authorization": {"Bearer sk_live_a", "Bearer sk_live_a"}}, ""},
		{"one of several prefixes", []string{"sk_live_", "sk_test_"}, http.Header{"Authorization": {"Bearer sk_test_a"}}, "sk_test_a"},
		{"any", nil, http.Header{"Authorization": {"Bearer eyJ.a+b/c~d="}}, "eyJ.a+b/c~d="},
		{"X-Api-Key", sk, http.Header{"X-Api-Key": {" sk_live_a"}}, "sk_live_a"},
		{"the same twice", sk, http.Header{"Authorization": {"Bearer sk_live_a"}, "X-Api-Key": {"sk_live_a"}}, "sk_live_a"},
		{"two keys", sk, http.Header{"Authorization": {"Bearer sk_live_a"}, "X-Api-Key": {"sk_live_b"}}, ""},
		{"two keys, an underscore", sk, http.Header{"Authorization": {"Bearer sk_live_a"}, "X_api_key": {"sk_live_b"}}, ""},
		{"two keys, one malformed", sk, http.Header{"Authorization": {"Bearer sk_live_a"}, "X-Api-Key": {"sk_live_b,c"}}, ""},
		{"beside a token of a user", sk, http.Header{"Authorization": {"Bearer eyJ"}, "X-Api-Key": {"sk_live_a"}}, "sk_live_a"},
		{"beside another header's use", sk, http.Header{"Authorization": {"Bearer sk_live_a"}, "X-Api-Key": {"map-tiles"}}, "sk_live_a"},
		{"punctuation", nil, http.Header{"X-Api-Key": {`279a:fx|!"#$%&'()*;<>?@[\]^{}`}}, `279a:fx|!"#$%&'()*;<>?@[\]^{}`},
		{"any, beside a long token", nil, http.Header{"Authorization": {"Bearer " + long + "x"}, "X-Api-Key": {"b"}}, "b"},
		{"any, beside a long list", nil, http.Header{"Authorization": {"Bearer a," + long}, "X-Api-Key": {"b"}}, ""},
		{"a parameter", sk, http.Header{"Authorization": {`Bearer token="sk_live_a"`}}, "sk_live_a"},
		{"any, two", nil, http.Header{"Authorization": {"Bearer a"}, "X-Api-Key": {"b"}}, ""},
	} {
		if got := contract.KeyOf(c.headers, c.prefixes...); got != c.want {
			t.Errorf("%s: key is %q, want %q", c.name, got, c.want)
		}
	}
}

func TestNoClientCanSendAnInternalKey(t *testing.T) {
	for _, key := range []string{
		keyname.AddressKey(netip.MustParseAddr("192.0.2.1")), keyname.AddressKey(netip.IPv6Loopback()), keyname.AddressKey(netip.Addr{}),
		keyname.OrganizationKey("org_17"), keyname.UnverifiedKey("abc"), keyname.NewItem("item").Value("7").Key(),
	} {
		for _, h := range []http.Header{{"X-Api-Key": {key}}, {"Authorization": {`Bearer token="` + key + `"`}}} {
			if got := contract.KeyOf(h); got != "" {
				t.Errorf("%v has the key %q", h, got)
			}
		}
	}
}

func TestTokenIn(t *testing.T) {
	for credentials, want := range map[string]string{
		`token="abc"`: "abc", "token=abc": "abc", "token=ab==": "ab==", `TOKEN = "a;b"`: "a;b", `token="abc", nonce="d,e"; n=1`: "abc",
	} {
		if got := contract.TokenIn(credentials); got != want {
			t.Errorf("%s: %q, want %q", credentials, got, want)
		}
	}
	for _, other := range []string{"", "abc", "token", "token=", "tokens=a", `token="a`, "token=a, token=b", "token=a,Bearer b", "a, token=b"} {
		if got := contract.TokenIn(other); got != other {
			t.Errorf("%s: %q", other, got)
		}
	}
}

func TestCredentials(t *testing.T) {
	got := contract.Credentials(http.Header{
		"Authorization": {"Bearer a b", "c", " "}, "X_api-Key": {" d ", ""}, "X-Other": {"e"},
	})
	if want := []string{"a", "b", "c", "d"}; !slices.Equal(got, want) {
		t.Errorf("credentials are %q, want %q", got, want)
	}
}
