package gateway_test

import (
	"cmp"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/template"
)

// files returns a setup with a policy and a gateway file. Its upstream responds with the status in
// the query parameter status, or 200.
func files(t *testing.T, policyText, gatewayText string) setup {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"policy.yaml": policyText, "gateway.yaml": "policy: policy.yaml\n" + gatewayText, "upstream.key": "the-key-of-the-upstream",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	loaded, err := config.Open(filepath.Join(dir, "gateway.yaml")).Load()
	if err != nil {
		t.Fatal(err)
	}
	return setup{
		config: func(c *config.Config) { *c = loaded },
		upstream: func(w http.ResponseWriter, r *http.Request) {
			status, _ := strconv.Atoi(r.URL.Query().Get("status"))
			w.WriteHeader(cmp.Or(status, http.StatusOK))
		},
	}
}

// refusals returns the templates for this value of the setting refusals.
func refusals(t *testing.T, text string) template.List {
	t.Helper()
	var c config.Config
	files(t, "tiers: {free: {windows: [{limit: 1}]}}", "refusals: "+text).config(&c)
	return c.Responses
}

// listing returns an entry of the policy's keys.
func listing(key, fields string) string {
	return "  - {sha256: " + policy.HashKey(key) + ", " + fields + "}\n"
}

// wholePlan returns the fields of a tier with unlimited for concurrent and each of the meters that they leave out.
func wholePlan(fields string, meters ...string) string {
	if !strings.Contains(fields, "concurrent:") {
		fields += ", concurrent: unlimited"
	}
	if !strings.Contains(fields, "meters:") {
		fields += ", meters: {}"
	}
	for _, name := range meters {
		if !strings.Contains(fields, name+":") {
			fields = strings.Replace(fields, "meters: {", "meters: {"+name+": unlimited, ", 1)
		}
	}
	return fields
}

// recording makes the upstream of s keep its latest request.
func recording(s *setup) *http.Request {
	last, next := new(http.Request), s.upstream
	s.upstream = func(w http.ResponseWriter, r *http.Request) {
		*last = *r
		next(w, r)
	}
	return last
}

// wantStatus sends a GET and requires its status.
func (r *rig) wantStatus(t *testing.T, status int, path, key string, headers ...header) result {
	t.Helper()
	res := r.request(t, http.MethodGet, path, key, nil, headers...)
	if res.status != status {
		t.Fatalf("%s %v: status %d, want %d: %s", path, headers, res.status, status, res.body)
	}
	return res
}

func (r *rig) wantUsed(t *testing.T, key, meter string, want uint32) {
	t.Helper()
	if got := r.used(t, key, "", meter); got != want {
		t.Errorf("%s has used %d %s, want %d", key, got, meter, want)
	}
}
