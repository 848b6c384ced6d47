//go:build gateways

package gateways_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

// What clients read of a denial, and of a limiter that is gone where a gateway fails closed.
const (
	limited   = `{"success":false,"error":"rate_limit_exceeded","message":"Too many requests. Please wait a moment and try again."}`
	noSuchKey = `{"success":false,"error":"invalid_api_key","message":"The API key is missing, malformed or no longer valid."}`
	undecided = `{"success":false,"error":"service_unavailable","message":"The service is at capacity or under maintenance. Please try again in a minute."}`
	forbidden = `{"success":false,"error":"forbidden","message":"This API key is suspended."}`
)

var keys atomic.Int64

// newKey returns an API key that no other case has.
func newKey() string { return fmt.Sprintf("sk_live_%d", keys.Add(1)) }

// An answer is what a client got.
type answer struct {
	status int
	header http.Header
	body   string
}

// send sends a request with a key, unless that is "", and further headers, names and values in turn.
func (g *gateway) send(t *testing.T, method, path, key, body string, headers ...string) answer {
	t.Helper()
	a, err := g.try(t, method, path, key, body, headers...)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// try is send for a request that the gateway may cut off.
func (g *gateway) try(t *testing.T, method, path, key, body string, headers ...string) (answer, error) {
	t.Helper()
	return do(t, method, g.url+path, key, body, headers...)
}

func do(t *testing.T, method, url, key, body string, headers ...string) (answer, error) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if key != "" {
		r.Header.Set("Authorization", "Bearer "+key)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header[headers[i]] = append(r.Header[headers[i]], headers[i+1]) // as it is written, which may be X_Api_Key
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return answer{}, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return answer{resp.StatusCode, resp.Header, strings.TrimSuffix(string(b), "\n")}, err
}

// received returns what the API says that it received. The test fails if another answered.
func (a answer) received(t *testing.T) received {
	t.Helper()
	var r received
	if err := json.Unmarshal([]byte(a.body), &r); err != nil || r.Method == "" {
		t.Fatalf("this is not the API's answer: %d %q", a.status, a.body)
	}
	return r
}

// fromAPI reports whether the API answered.
func (a answer) fromAPI() bool { return strings.HasPrefix(a.body, `{"Method"`) }

// wants fails the test unless the answer has this status and these headers, names and values in turn, each at most once.
// A header whose value is "" must be absent.
func (a answer) wants(t *testing.T, status int, headers ...string) {
	t.Helper()
	if a.status != status {
		t.Errorf("got %d %.300q, want %d", a.status, a.body, status)
	}
	for i := 0; i < len(headers); i += 2 {
		if got := a.header.Values(headers[i]); len(got) > 1 || slices.Contains(got, "") || a.header.Get(headers[i]) != headers[i+1] {
			t.Errorf("%s is %q, want %q", headers[i], got, headers[i+1])
		}
	}
}

// says is wants for an answer with this body.
func (a answer) says(t *testing.T, status int, body string, headers ...string) {
	t.Helper()
	a.wants(t, status, headers...)
	if a.body != body {
		t.Errorf("got the body %q, want %q", a.body, body)
	}
}
