//go:build rack

package gateway_test

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// startRack starts testdata/rack_app.rb, and returns its URL.
func startRack(t *testing.T) string {
	t.Helper()
	ruby := exec.CommandContext(t.Context(), "ruby", "testdata/rack_app.rb")
	ruby.Stderr = os.Stderr
	_, _ = ruby.StdinPipe() // it stays open until Wait
	out, _ := ruby.StdoutPipe()
	if err := ruby.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ruby.Wait() })
	port, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return "http://127.0.0.1:" + strings.TrimSpace(port)
}

// A spelling is a generated POST. It is regular if ordinary clients could send it.
type spelling struct {
	t       *rapid.T
	regular bool
}

// pick returns usual or, less often, one of the others, which makes the request irregular.
func (s *spelling) pick(label, usual string, others ...string) string {
	if rapid.IntRange(0, 5).Draw(s.t, label+" is unusual") < 5 {
		return usual
	}
	s.regular = false
	return rapid.SampledFrom(others).Draw(s.t, label)
}

func (s *spelling) urlencoded(method, filler string) (contentType, body string) {
	field := s.pick("name", "_method", "%5Fmethod", "_%6dethod", "[_method]", "_method]", " _method", "_METHOD") + "=" +
		s.pick("value", method, "%20"+method, method+"\x00", "x&_method="+method)
	fields := rapid.Permutation([]string{field, "title=" + filler, "payment_method=delete"}).Draw(s.t, "order")
	return s.pick("type", "application/x-www-form-urlencoded", "", "Application/X-WWW-Form-Urlencoded, text/plain", "multipart/mixed"),
		strings.Join(fields, s.pick("separator", "&", ";", "& ", "&&"))
}

func (s *spelling) multipart(method, filler string) (contentType, body string) {
	const disposition = "Content-Disposition: form-data; "
	head := s.pick("header", disposition+`name="_method"`, disposition+"name=_method", disposition+`name="\_me\thod"`, "Content-ID: _method",
		disposition+`x="--B"; name="_method"`, disposition+`name="a"; name="_method"`, disposition+"\r\n name=\"_method\"",
		disposition+`name="[_method]"`, "X: "+strings.Repeat("y", 9000)+"\r\n"+disposition+`name="_method"`)
	parts := rapid.Permutation([]string{
		head + "\r\n\r\n" + method,
		disposition + `name="file"; filename="form.html"` + "\r\n\r\n" + `<input name="_method"` + "\r\n\r\ndelete\r\n" + filler,
	}).Draw(s.t, "order")
	eol := s.pick("line end", "\r\n", "", "\n")
	body = s.pick("preamble", "", "text\r\n") + "--B\r\n" + strings.Join(parts, eol+"--B\r\n") + eol + s.pick("end", "--B--\r\n", "--B--", "--B\r\n")
	return s.pick("type", "multipart/form-data; boundary=B", `multipart/related; boundary="B"`, "Multipart/Mixed; BOUNDARY=B",
		"multipart/form-data; xboundary=B; boundary=C", "multipart/form-data,boundary=B,x"), body
}

// request returns a POST for a video that names a method.
func (s *spelling) request(url string) *http.Request {
	method := rapid.SampledFrom([]string{"put", "PUT", "delete", "post", "patch"}).Draw(s.t, "method")
	filler := strings.Repeat("x", rapid.SampledFrom([]int{0, 16_300, 100_000}).Draw(s.t, "size"))
	h, body := http.Header{"X-Api-Key": {free}}, ""
	var contentType string
	switch rapid.SampledFrom([]string{"urlencoded", "multipart", "multipart", "header"}).Draw(s.t, "place") {
	case "urlencoded":
		contentType, body = s.urlencoded(method, filler)
	case "multipart":
		contentType, body = s.multipart(method, filler)
	default:
		h[s.pick("header", "X-Http-Method-Override", "X_http_method_override")] = []string{method}
	}
	if contentType != "" {
		h.Set("Content-Type", contentType)
	}
	var reader io.Reader = strings.NewReader(body)
	if rapid.Bool().Draw(s.t, "chunked") {
		reader = io.MultiReader(reader)
	}
	req, _ := http.NewRequest(http.MethodPost, url, reader) //nolint:noctx // rapid.T's context ends with the draw
	req.URL.Opaque = s.pick("path", "/videos/7", "/videos%2F7", "/a/..%2Fvideos/7", "/videos/./7", "/a//../videos/7", "/a/%2e%2e/videos//7")
	req.Header = h
	return req
}

// Whatever Rack takes a request for, the customer is allowed to use that endpoint, and has paid for it.
// A regular request pays for no other.
func TestRackServesNothingThatWasNotCounted(t *testing.T) {
	s := files(t, `
tiers:
  free: {meters: {replaced: [{limit: 1000000, per: 1h}]}}
  pro: {meters: {replaced: unlimited}}
default_tier: free
keys:
`+listing(pro, "tier: pro"), `routes:
  - {pattern: "PUT /videos/{id}", meters: {replaced: 1}}
  - {pattern: "DELETE /videos/{id}", tiers: [pro]}`)
	s.network, s.at = loopback{}, startRack(t)
	r := newRig(t, s)
	served := map[string]int{}
	rapid.Check(t, func(rt *rapid.T) {
		for range 10 {
			spelled, before := spelling{rt, true}, r.used(t, free, "", "replaced")
			res := r.do(t, spelled.request(r.url))
			paid, endpoint := r.used(t, free, "", "replaced")-before, string(res.body)
			if res.status != http.StatusOK {
				endpoint = http.StatusText(res.status)
			}
			served[endpoint]++
			isPut := endpoint == "PUT /videos/7"
			if endpoint == "DELETE /videos/7" || isPut && paid != 1 {
				rt.Fatalf("Rack served %s, and the customer paid %d", endpoint, paid)
			}
			if spelled.regular && (!isPut && paid != 0 || res.status != http.StatusOK && res.status != http.StatusForbidden) {
				rt.Fatalf("a regular request got %s, and the customer paid %d", endpoint, paid)
			}
		}
	})
	t.Log(served)
	for _, endpoint := range []string{"PUT /videos/7", "PATCH /videos/7", "POST /videos/7", "Forbidden"} {
		if served[endpoint] == 0 {
			t.Errorf("no request got %s", endpoint)
		}
	}
}
