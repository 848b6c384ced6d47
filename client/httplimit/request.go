package httplimit

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/overten/sluice/client"
)

// copyParsed gives the original request what a handler has parsed into its copy. The server removes
// the temporary files of the original's form, and outer middleware reads its route for metrics.
// Fields that haven't changed aren't written, because another goroutine may be reading them.
func copyParsed(original, served *http.Request) {
	if original.MultipartForm != served.MultipartForm {
		original.MultipartForm = served.MultipartForm
	}
	if len(original.Form) < len(served.Form) || original.Form == nil && served.Form != nil {
		original.Form, original.PostForm = served.Form, served.PostForm
	}
	if original.Pattern == served.Pattern {
		return
	}
	original.Pattern = served.Pattern
	for segment := range strings.SplitSeq(served.Pattern, "/") {
		if name := strings.Trim(segment, "{.$}"); strings.HasPrefix(segment, "{") && name != "" {
			original.SetPathValue(name, served.PathValue(name))
		}
	}
}

// limiterContext returns the context in which to call the limiter about r, a copy of original. That is
// normally r's context. Fiber's server, fasthttp, reuses a request's context for later requests and
// cancels it when a graceful shutdown begins, so there the limiter gets a new one.
func limiterContext(original, r *http.Request) context.Context {
	if _, ok := original.Context().(interface{ UserValue(key any) any }); ok {
		return client.WithRequestID(context.Background(), client.RequestID(r.Context()))
	}
	return r.Context()
}

// cloneChecks returns checks with copies of the strings that may come from a request.
func cloneChecks(checks []client.CheckRequest) []client.CheckRequest {
	checks = slices.Clone(checks)
	for i, c := range checks {
		checks[i].Key, checks[i].Tier = strings.Clone(c.Key), strings.Clone(c.Tier)
	}
	return checks
}
