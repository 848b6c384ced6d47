package gateway

import (
	"net/http"
	"net/url"
	"testing"
)

// A redirect to the upstream's own address leads clients back to the gateway.
func TestLocationOfTheUpstream(t *testing.T) {
	for _, test := range []struct{ upstream, location, want string }{
		{"http://api:9000", "http://api:9000/x/%2f?a=b#c", "/x/%2f?a=b#c"},
		{"http://api:9000/", "HTTP://API:9000", "/"},
		{"http://api", "http://api:80?a=http://api/", "/?a=http://api/"},
		{"https://[::1]:443", "https://[::1]/x", "/x"},
		{"http://api/v1/", "http://api/v1/x", "/x"},
		{"http://api/v1", "http://api/v1", "/"},
		// These stay.
		{"http://api/v1", "http://api/v10", ""},
		{"http://api/v1", "http://api/login", ""},
		{"http://api", "https://api/x", ""},
		{"http://api", "http://api:8080/x", ""},
		{"http://api", "http://api.example/x", ""},
		{"http://api", "http://user@api/x", ""},
		{"http://api", "http://api//other.example/x", ""},
		{"http://api", `http://api/\other.example/x`, ""},
		{"http://api", "/x", ""},
		{"http://api", "x", ""},
		{"http://api", "//api/x", ""},
		{"http://api", "http://api/%zz", ""},
	} {
		upstream, err := url.Parse(test.upstream)
		if err != nil {
			t.Fatal(err)
		}
		h := http.Header{"Location": {test.location}}
		ownLocation(h, upstream)
		if test.want == "" {
			test.want = test.location
		}
		if got := h.Get("Location"); got != test.want {
			t.Errorf("%s: %s became %s, want %s", test.upstream, test.location, got, test.want)
		}
	}
	h := http.Header{}
	if ownLocation(h, &url.URL{Scheme: "http", Host: "api"}); len(h) != 0 {
		t.Errorf("header became %v", h)
	}
}
