package stories

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/contract"
)

// This file has the ways that are built on the Go client. Both are in front of a real API.

const (
	completionPath, jobPath = "/v1/chat/completions", "/jobs"
	// prompt has 10 tokens, so it reserves reservedTokens.
	prompt    = `{"model": "m", "max_tokens": 90, "messages": [{"role": "user", "content": "0123456789012345678901234567890123456789"}]}`
	jobHeader = "X-Job" // has the lease ID in the API's response, which stands in for a job queue
)

var gatewayConfig = fmt.Sprintf(`
policy: policy.yaml
anonymous: {tier: crowd}
routes:
  - {pattern: POST %s, api: openai, usage: %s}
  - {pattern: POST %s, run: true, cost_header: X-Request-Cost, meters: {%[2]s: %[4]d}}
  - {pattern: /}
`, completionPath, meter, jobPath, reservedTokens)

func openGateway(w *world) sender {
	w.Write("gateway.yaml", gatewayConfig)
	upstream := w.Serve(api(func(r *http.Request) string { return r.Header.Get(leaseHeader) }))
	return w.httpSender(w.StartGateway(upstream))
}

func openHTTPLimit(w *world) sender {
	isJob := func(r *http.Request) bool { return r.URL.Path == jobPath }
	limit, err := httplimit.New(w.NewClient(), httplimit.Config{
		Key: httplimit.Bearer(keyPrefix), Run: isJob, Reserve: isJob, Log: w.Logger(),
		RunID: func(r *http.Request) string { return r.Header.Get("Idempotency-Key") },
		Meters: func(r *http.Request) client.Meters {
			if isJob(r) {
				return client.Meter(meter, reservedTokens)
			}
			return client.Meters{}
		},
		Usage: func(r *http.Request) string {
			if r.URL.Path == completionPath {
				return meter
			}
			return ""
		},
		Also: func(r *http.Request) []client.CheckRequest {
			if id := w.byKey[contract.KeyOf(r.Header, keyPrefix)].namedOrganization(); id != "" {
				return []client.CheckRequest{{Key: id, Tier: policy.OrganizationTier}}
			}
			return nil
		},
	})
	w.Must(err)
	handler := api(func(r *http.Request) string { return httplimit.LeaseFromContext(r.Context()).ID() })
	return w.httpSender(w.Serve(limit(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		handler(out, r)
		if r.URL.Path == completionPath { // after the header, which is when the other ways learn it
			httplimit.SetMeter(r.Context(), meter, usedTokens)
		}
	}))))
}

// api returns the API's handler. leaseID returns what it hands to the worker of a job.
func api(leaseID func(*http.Request) string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		switch r.URL.Path {
		case completionPath:
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"usage": {"total_tokens": %d}}`, usedTokens)
		case jobPath:
			w.Header().Set(jobHeader, leaseID(r))
			w.WriteHeader(http.StatusAccepted)
		}
	}
}

func (w *world) httpSender(base string) sender {
	client := w.HTTPClient()
	return func(ctx context.Context, r request) (response, error) {
		path, body := "/", io.Reader(nil)
		switch r.kind {
		case completion:
			path, body = completionPath, strings.NewReader(prompt)
		case job:
			path = jobPath
		}
		h := http.Header{"Authorization": {"Bearer " + r.key}, "Idempotency-Key": {r.runID}}
		maps.Copy(h, r.header)
		res, text, err := client.Do(ctx, http.MethodPost, base+path+"?"+r.query, h, body)
		if err != nil {
			return response{}, err
		}
		return response{readResponse(res.StatusCode, res.Header, text), res.Header.Get(jobHeader)}, nil
	}
}
