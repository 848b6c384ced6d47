package sites

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
)

// The README shows a policy and the response to the eleventh request, and offers the demo to try it.
func TestTheReadmesResponse(t *testing.T) {
	const key = "sk_live_demo_free"
	readme := readFile(t, "../../../../README.md")
	shown := regexp.MustCompile("(?s)```http\n(.*?)```").FindStringSubmatch(readme)[1]
	shownHead, shownBody, _ := strings.Cut(shown, "\n\n")
	shownHeaders, isDenial := strings.CutPrefix(shownHead, "HTTP/1.1 429 Too Many Requests\n")
	if !isDenial {
		t.Fatalf("the README shows no 429:\n%s", shown)
	}
	for _, policyText := range []string{snippet.FindStringSubmatch(readme)[1], readFile(t, "../demo/policy.yaml")} {
		onSite(t, policyText, "policy: policy.yaml", func(s *site) {
			s.want(10, bearer("/verify", key), passed)
			res, body, err := s.client.Do(s.T.Context(), http.MethodGet, s.gateways[0]+"/verify", http.Header{"Authorization": {"Bearer " + key}}, nil)
			s.Must(err)
			if res.StatusCode != http.StatusTooManyRequests || string(body) != shownBody {
				s.T.Errorf("got %s with %q, and the README shows %q", res.Status, body, shownBody)
			}
			for line := range strings.SplitSeq(shownHeaders, "\n") {
				name, value, _ := strings.Cut(line, ": ")
				got := res.Header.Get(name)
				if got == "" || got != value && name != "X-RateLimit-Reset" { // which depends on the date
					s.T.Errorf("%s is %q, and the README shows %q", name, got, value)
				}
			}
		})
	}
}
