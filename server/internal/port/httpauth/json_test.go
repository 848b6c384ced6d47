package httpauth_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

const (
	limitedMessage = "Too many requests. Please wait a moment and try again."
	invalidMessage = "The API key is missing, malformed or no longer valid."
)

// post sends JSON with a valid token. It returns the answer, and its body as a map.
func (r *rig) post(path, body string, headers ...string) (answer, map[string]any) {
	r.t.Helper()
	headers = append([]string{"Content-Type", "application/json", "X-Sluice-Token", token}, headers...)
	a := r.do(http.MethodPost, path, body, headers...)
	var m map[string]any
	if err := json.Unmarshal([]byte(a.body), &m); err != nil {
		r.t.Fatalf("%s: %q: %v", path, a.body, err)
	}
	return a, m
}

func TestJSON(t *testing.T) {
	r := start(t, nil)
	a, m := r.post("/v1/check", `{"key": "`+key+`", "tier": "pro", "cost": 60}`)
	d, _ := m["decision"].(map[string]any)
	if a.status != 200 || d["allowed"] != true || d["remaining"] != 0.0 || d["exactness"] != "EXACTNESS_DEGRADED" || d["reset_unix"] != "1800000060" {
		t.Errorf("check: %+v", a)
	}
	a, m = r.post("/v1/check", `{"key": "`+key+`", "tier": "pro"}`)
	d, _ = m["decision"].(map[string]any)
	if a.status != 200 || d["allowed"] != false || d["retry_after_ms"] != 60000.0 || a.header.Get("Retry-After") != "60" {
		t.Errorf("a denial is a result: %+v", a)
	}
	_, m = r.post("/v1/acquire", `{"key": "other", "run_id": "run-1", "ttl_ms": 30000}`)
	lease, _ := m["lease_id"].(string)
	if m["granted"] != true || lease == "" {
		t.Fatalf("acquire: %v", m)
	}
	if a, _ := r.post("/v1/renew", `{"leases": [{"lease_id": "`+lease+`", "ttl_ms": 30000}]}`); !strings.Contains(a.body, "30000") {
		t.Errorf("renew: %+v", a)
	}
	if _, m = r.post("/v1/release", `{"lease_id": "`+lease+`"}`); m["released"] != true {
		t.Errorf("release: %v", m)
	}
}

// Several keys are counted together or not at all.
func TestCheckAllInJSON(t *testing.T) {
	r := start(t, nil)
	for _, want := range []string{`"allowed":true`, `"allowed":false`} {
		a, m := r.post("/v1/check/all", `{"checks": [{"key": "`+key+`", "cost": 1}, {"key": "b", "tier": "pro", "cost": 31}]}`, "X-Request-Id", key)
		decisions, _ := m["decisions"].([]any)
		if a.status != 200 || len(decisions) != 2 || !strings.HasPrefix(a.body, "{"+want) || strings.Contains(a.header.Get("X-Request-Id"), key) {
			t.Errorf("want %s, got %+v", want, a)
		}
		if denied := m["allowed"] == false; denied != (a.header.Get("Retry-After") == "60") {
			t.Errorf("Retry-After is %q in %s", a.header.Get("Retry-After"), a.body)
		}
	}
	if a, _ := r.post("/v1/check/all", `{"checks": [{"key": "a"}, {"key": "a"}]}`); a.status != 422 || !strings.Contains(a.body, "/checks/1/key") {
		t.Errorf("a key that is there twice: %+v", a)
	}
}

// Several keys each give a slot, or none does.
func TestAcquireAllInJSON(t *testing.T) {
	r := start(t, nil)
	ask := func(run string) (answer, map[string]any) {
		return r.post("/v1/acquire/all", `{"runs": [{"key": "`+key+`", "run_id": "`+run+`", "ttl_ms": 30000}, {"key": "org", "tier": "pro", "run_id": "`+run+`", "ttl_ms": 30000}]}`, "X-Request-Id", key)
	}
	a, m := ask("one")
	results, _ := m["results"].([]any)
	if a.status != 200 || m["granted"] != true || len(results) != 2 || strings.Count(a.body, `"lease_id":""`) != 0 || strings.Contains(a.header.Get("X-Request-Id"), key) {
		t.Errorf("the first runs: %+v", a)
	}
	a, m = ask("two")
	if a.status != 200 || m["granted"] != false || strings.Count(a.body, `"lease_id":""`) != 2 || a.header.Get("Retry-After") == "" {
		t.Errorf("without a slot: %+v", a)
	}
}

// Each check of a batch has its own result or error.
func TestBatchesInJSON(t *testing.T) {
	r := start(t, nil)
	a, m := r.post("/v1/check/batch", `{"checks": [{"key": "a"}, {"key": "a", "cost": 2}, {"key": "a", "tier": "gold"}, {"key": "b", "cost": 2}]}`)
	results, _ := m["results"].([]any)
	if a.status != 200 || len(results) != 4 {
		t.Fatalf("got %+v", a)
	}
	for i, want := range []string{"allowed:true", "allowed:false", "code:3", "allowed:true"} {
		if got := fmt.Sprint(results[i]); !strings.Contains(got, want) {
			t.Errorf("check %d: %s, want %s", i, got, want)
		}
	}
	if !strings.Contains(a.body, "/checks/2/tier") {
		t.Errorf("the error does not name its field: %s", a.body)
	}
	if a, _ := r.post("/v1/check/batch", `{"checks": [`+strings.Repeat(" ", 1<<20)+`]}`); a.status != 413 || !strings.Contains(a.body, "1048576") {
		t.Errorf("a body that is too large: %d %s", a.status, a.body)
	}
	if a, _ := r.post("/v1/check/batch", `{"checks": [{"key": "a"}, {"key": "`+key+`"}]}`, "X-Request-Id", key); strings.Contains(a.header.Get("X-Request-Id"), key) {
		t.Errorf("the request id is %q", a.header.Get("X-Request-Id"))
	}
	if a, _ := r.post("/v1/check/batch", `{}`, "X-Sluice-Token", "wrong"); a.status != 401 {
		t.Errorf("a wrong token: %+v", a)
	}
}

func TestCostsInJSONAreRoundedUp(t *testing.T) {
	r := start(t, nil)
	for cost, want := range map[string]float64{"2.0": 2, "1.25": 2, "1e-05": 1} {
		_, m := r.post("/v1/check", `{"cost": `+cost+`, "key": "`+cost+`"}`)
		d, _ := m["decision"].(map[string]any)
		if d == nil || d["limit"].(float64)-d["remaining"].(float64) != want {
			t.Errorf("a cost of %s: %v, want %v units used", cost, m, want)
		}
	}
	for body, want := range map[string]string{
		`{"runs": [{"requestCost": 0.5, "meters": {"a": 9.5}, "x": 1}]}`: "line 1:54: an unknown field",
		`{"runs": [{"request_cost": -0.5}]}`:                             "request_cost must be",
		`{"runs": [{"ttl_ms": 1000.5}]}`:                                 "ttl_ms must be",
	} {
		if a, _ := r.post("/v1/acquire/all", body); !strings.Contains(a.body, want) {
			t.Errorf("%s: %s, want %q", body, a.body, want)
		}
	}
}

func TestBadJSONIsExplainedWithoutRepeatingIt(t *testing.T) {
	r := start(t, nil)
	for body, want := range map[string]string{
		``:                                    "is not a JSON CheckRequest: it is empty.",
		`{"key": "sk_secret", "colour": 1}`:   "(line 1:22: an unknown field; the fields are key, tier, cost, explain, request_id, meters, organization, quota, idempotency_key, scope)",
		`{"sk_secret": "a"}`:                  "(line 1:2: an unknown field;",
		`{"key": "a", "key": "sk_secret"}`:    "(line 1:14: a field that is there twice)",
		`{"key": sk_secret}`:                  "(line 1:9: a syntax error)",
		`{'key': 'sk_secret'}`:                "(line 1:2: a syntax error)",
		`{"key": "a", "cost": "sk_secret"}`:   "(line 1:22: cost must be a whole number from 0 to",
		`{"key": "a", "cost": -1}`:            "(line 1:22: cost must be a whole number from 0 to",
		`{"meters": {"sk_secret": -1}}`:       "(line 1:26: the units of a meter must be a whole number from 0 to",
		`{"key": "a", "tier": 1}`:             "(line 1:22: tier must be text in quotes)",
		`{"key": "sk_secret"} trailing`:       "is not a JSON CheckRequest",
		`[{"key": "sk_secret"}]`:              "is not a JSON CheckRequest: it must begin with {.",
		`null`:                                "it must begin with {",
		`{"key": ""}`:                         "/key",
		`{"key": "a", "cost": 1000000001}`:    "/cost",
		`{"key": "a", "tier": "no-such-one"}`: "/tier",
	} {
		a, m := r.post("/v1/check", body)
		message, _ := m["message"].(string)
		if a.status != 400 && a.status != 422 || !strings.Contains(message, want) || strings.Contains(a.body, "sk_secret") {
			t.Errorf("%s: %d %s", body, a.status, a.body)
		}
	}
	if a, _ := r.post("/v1/acquire", `{"attempt": 18446744073709551616}`); !strings.Contains(a.body, "attempt must be a whole number from 0 to") {
		t.Errorf("an attempt that is too large: %s", a.body)
	}
	if a, _ := r.post("/v1/check/batch", `{"checks": [{"api_key": "a"}]}`); !strings.Contains(a.body, "the fields are checks (each with key, tier, cost, explain, request_id, meters, organization, quota, idempotency_key, scope)") {
		t.Errorf("an unknown field in a batch: %s", a.body)
	}
	if a, _ := r.post("/v1/check", `{}`, "Content-Type", "text/plain"); a.status != 400 {
		t.Errorf("a body that is said to be no JSON: %+v", a)
	}
	if a, _ := r.post("/v1/check", `{"key": "`+strings.Repeat("k", 1<<20)+`"}`); a.status != 413 {
		t.Errorf("a body that is too large: %d", a.status)
	}
	if a, _ := r.post("/v1/check", `{"key": "a"}`, "X-Sluice-Token", "wrong"); a.status != 401 || !strings.Contains(a.body, "is not valid") {
		t.Errorf("a wrong token: %+v", a)
	}
	if a, _ := r.post("/v1/check", `{"key": "a"}`, "X-Sluice-Token", ""); a.status != 401 || !strings.Contains(a.body, "A token is required") {
		t.Errorf("no token: %+v", a)
	}
}

func TestWrongMethodIsNamed(t *testing.T) {
	r := start(t, nil)
	for request, allow := range map[string]string{
		"GET /v1/check": "POST", "PUT /v1/auth": "GET, POST", "GET /v1/leases/x": "DELETE", "POST /v1/openapi.yaml": "GET", "GET /v1/nothing": "",
	} {
		method, path, _ := strings.Cut(request, " ")
		a := r.do(method, path, "")
		if a.status != 404 || a.header.Get("Allow") != allow || strings.Contains(a.body, "This path takes") != (allow != "") {
			t.Errorf("%s: %+v, want Allow: %s", request, a, allow)
		}
	}
}

// Every path in openapi.yaml is served, and accepts the fields that are described.
func TestOpenAPIDescribesWhatIsServed(t *testing.T) {
	b, err := os.ReadFile("openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var doc struct {
		Paths      map[string]map[string]any
		Components struct {
			Schemas map[string]struct {
				Required   []string
				Properties map[string]map[string]any
				Enum       []string
			}
		}
	}
	if err := yaml.Unmarshal(b, &doc); err != nil {
		t.Fatal(err)
	}
	r := start(t, nil)
	for path, methods := range doc.Paths {
		delete(methods, "description")
		delete(methods, "parameters")
		for method := range methods {
			a := r.do(strings.ToUpper(method), strings.ReplaceAll(path, "{id}", "x"), "")
			if a.status == 404 && path != "/v1/leases/{id}" {
				t.Errorf("%s %s is not served", method, path)
			}
		}
	}
	if len(doc.Paths) != 15 {
		t.Errorf("%d paths are described", len(doc.Paths))
	}
	for name, schema := range doc.Components.Schemas {
		described, _ := protoregistry.GlobalFiles.FindDescriptorByName("sluice.v1." + protoreflect.FullName(name))
		of, _ := described.(protoreflect.MessageDescriptor)
		if of == nil {
			enum, _ := described.(protoreflect.EnumDescriptor)
			if enum == nil && name != "Error" && name != "Status" {
				t.Errorf("there is no message %s", name)
			}
			if enum != nil && len(schema.Enum) != enum.Values().Len() {
				t.Errorf("%s: described are %v", name, schema.Enum)
			}
			for _, value := range schema.Enum {
				if enum.Values().ByName(protoreflect.Name(value)) == nil {
					t.Errorf("%s has no %s", name, value)
				}
			}
			continue
		}
		var fields []string
		onlyOverGRPC := []string{"partition", "max_body", "tier_meters", "customers_only", "not_a_customer"}
		for i := range of.Fields().Len() {
			if field := string(of.Fields().Get(i).Name()); !slices.Contains(onlyOverGRPC, field) {
				fields = append(fields, field)
			}
		}
		slices.Sort(fields)
		if described := slices.Sorted(maps.Keys(schema.Properties)); !slices.Equal(described, fields) {
			t.Errorf("%s: described are %v, its fields are %v", name, described, fields)
		}
		if !strings.Contains(name, "Request") && name != "LeaseRenewal" && name != "Organization" {
			sentAlways(t, of, schema.Required)
		}
		for i := range of.Fields().Len() {
			f := of.Fields().Get(i)
			if slices.Contains(onlyOverGRPC, string(f.Name())) {
				continue
			}
			if p := schema.Properties[string(f.Name())]; f.Kind() == protoreflect.Int64Kind && (p["type"] != "string" || p["format"] != "int64" || p["example"] == nil) {
				t.Errorf("%s: %s is described as %v, but is a number in a string", name, f.Name(), p)
			}
		}
	}
	for _, reference := range regexp.MustCompile(`#/components/schemas/(\w+)`).FindAllStringSubmatch(string(b), -1) {
		if _, ok := doc.Components.Schemas[reference[1]]; !ok {
			t.Errorf("%s is not described", reference[1])
		}
	}
	for _, method := range []string{"check", "check/batch", "check/all", "acquire", "acquire/all", "renew", "release", "usage"} {
		if responses := fmt.Sprint(doc.Paths["/v1/"+method]["post"]); !strings.Contains(responses, "Response]") {
			t.Errorf("%s: its answer has no schema", method)
		}
	}
	if a := r.do(http.MethodGet, "/v1/openapi.yaml", ""); a.body != string(b) {
		t.Error("another file is served")
	}
}

// sentAlways fails the test unless required lists the fields that every JSON message of this type has.
func sentAlways(t *testing.T, of protoreflect.MessageDescriptor, required []string) {
	t.Helper()
	for i := range of.Fields().Len() {
		f := of.Fields().Get(i)
		if always := f.ContainingOneof() == nil; always != slices.Contains(required, string(f.Name())) {
			t.Errorf("%s.%s: sent always: %v; required are %v", of.Name(), f.Name(), always, required)
		}
	}
}

// The time for a decision begins when the whole body has arrived.
func TestASlowBodyTakesNoTimeToDecide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var left time.Duration
		handler := elsewhere(func(ctx context.Context) peer.Answer {
			if deadline, ok := ctx.Deadline(); ok {
				left = time.Until(deadline)
			}
			return peer.Answer{Decision: limiter.Decision{Allowed: true, Exactness: limiter.Exact}, Err: ctx.Err()}
		}).server(t, io.Discard).Handler()
		body, caller := io.Pipe()
		go func() {
			_, _ = io.WriteString(caller, `{"key": `)
			<-time.After(1300 * time.Millisecond)
			_, _ = io.WriteString(caller, `"a"}`)
			_ = caller.Close()
		}()
		w := httptest.NewRecorder()
		req := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/check", body)
		req.Header.Set("Content-Type", "application/json")
		handler.ServeHTTP(w, req)
		if w.Code != 200 || left != time.Second {
			t.Errorf("%v are left to decide, and the answer is %d %s; want 1s and 200", left, w.Code, w.Body)
		}
		left = 0
		req = httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/auth", nil)
		req.Header.Set("X-Api-Key", key)
		handler.ServeHTTP(httptest.NewRecorder(), req)
		if left != time.Second {
			t.Errorf("%v are left to decide what headers ask, want 1s", left)
		}
	})
}

type face struct{ http.Handler }

// newUndecided returns a server that can never decide.
func newUndecided(t *testing.T) face {
	return face{elsewhere(func(context.Context) peer.Answer { return peer.Answer{Undecided: true} }).server(t, io.Discard).Handler()}
}

// The caller is a program of the operators, who want to know why nothing was decided.
func TestJSONSaysWhyNothingWasDecided(t *testing.T) {
	w := httptest.NewRecorder()
	req := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/check", strings.NewReader(`{"key": "k"}`))
	req.Header.Set("Content-Type", "application/json")
	newUndecided(t).ServeHTTP(w, req)
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "no node decided within the deadline") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func (f face) get(t *testing.T, path string) answer {
	t.Helper()
	w := httptest.NewRecorder()
	req := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)
	req.Header.Set("X-Api-Key", key)
	f.ServeHTTP(w, req)
	return answer{w.Code, w.Header(), w.Body.String()}
}
