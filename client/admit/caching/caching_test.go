package caching

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// header parses lines such as "Vary: Origin", separated by semicolons.
func header(lines string) http.Header {
	h := http.Header{}
	for line := range strings.SplitSeq(lines, ";") {
		if name, value, ok := strings.Cut(line, ":"); ok {
			h.Add(strings.TrimSpace(name), strings.TrimSpace(value))
		}
	}
	return h
}

func TestPrivate(t *testing.T) {
	const keyed = "; Vary: Authorization, X-Api-Key"
	for _, c := range []struct {
		status     int
		from, want string
	}{
		{200, "", "Cache-Control: private" + keyed},
		{200, "Cache-Control: max-age=60", "Cache-Control: private, max-age=60" + keyed},
		{200, "Cache-Control: PUBLIC, S-MaxAge=600; Cache-Control: max-age=60,immutable", "Cache-Control: private, max-age=60, immutable" + keyed},
		{200, "Cache-Control: no-store", "Cache-Control: no-store" + keyed},
		{200, "Cache-Control: public, no-store", "Cache-Control: private, no-store" + keyed},
		{200, `Cache-Control: private="A, B", no-cache="C, public"`, `Cache-Control: private, no-cache="C, public"` + keyed},
		{200, `Cache-Control: x="open`, `Cache-Control: private, x="open` + keyed},
		{200, "Expires: never", "Expires: never; Cache-Control: private" + keyed},
		{
			200, "CDN-Cache-Control: max-age=9; Cloudflare-CDN-Cache-Control: public; Surrogate-Control: max-age=9; Edge-Control: max-age=9; X-Accel-Expires: 9",
			"CDN-Cache-Control: no-store; Cloudflare-CDN-Cache-Control: no-store; Surrogate-Control: no-store; Edge-Control: no-store; X-Accel-Expires: 0; " +
				"Cache-Control: private" + keyed,
		},
		{200, "Vary: Origin; Vary: authorization", "Cache-Control: private; Vary: Origin, authorization, X-Api-Key"},
		{200, "Vary: *", "Cache-Control: private; Vary: *"},
		{304, "", ""},
		{304, "Cache-Control: public, max-age=5; Vary: Origin", "Cache-Control: private, max-age=5; Vary: Origin, Authorization, X-Api-Key"},
	} {
		h, want := header(c.from), header(c.want)
		p := Private{Vary: "Authorization, X-Api-Key"}
		for range 2 {
			marked := p.Apply(c.status, h)
			if !maps.EqualFunc(h, want, slices.Equal) || marked != (c.want != "") || IsShared(h) {
				t.Errorf("%d with %q: got %v and marked %v, want %v", c.status, c.from, h, marked, want)
			}
		}
	}
}

func TestIsShared(t *testing.T) {
	for lines, want := range map[string]bool{
		"":                                                       false,
		"Last-Modified: yesterday":                               false,
		"Cache-Control: no-cache":                                false,
		"Cache-Control: max-age=60, private":                     false,
		"Cache-Control: no-store; Expires: 1":                    false,
		"X-Accel-Expires: 0":                                     false,
		"Surrogate-Control: no-store":                            false,
		"Cache-Control: public":                                  true,
		"Cache-Control: max-age=60":                              true,
		"Cache-Control: s-maxage=60":                             true,
		"Expires: tomorrow":                                      true,
		"X-Accel-Expires: 60":                                    true,
		`Cache-Control: private="Set-Cookie", max-age=60`:        true,
		"Cache-Control: no-store; CDN-Cache-Control: max-age=60": true,
	} {
		if got := IsShared(header(lines)); got != want {
			t.Errorf("IsShared(%q) = %v, want %v", lines, got, want)
		}
	}
}

func TestUsualResponseAllocatesNothing(t *testing.T) {
	h, p := header("Content-Type: text/plain"), &Private{Vary: "Authorization"}
	allocations := testing.AllocsPerRun(10, func() {
		delete(h, cacheControl)
		delete(h, vary)
		p.Apply(http.StatusOK, h)
	})
	if allocations != 0 {
		t.Errorf("Apply makes %v allocations", allocations)
	}
}
