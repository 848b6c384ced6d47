package httplimit_test

import (
	"net/http"
	"net/http/httputil"
	"net/url"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
)

// limitModel returns a proxy for a model server. Each POST takes one of its key's concurrent
// slots, reserves an estimate of its tokens, and counts what the model reports.
func limitModel(limiter *client.Client, model *url.URL) (http.Handler, error) {
	limit, err := httplimit.New(limiter, httplimit.Config{
		Key: httplimit.Bearer("sk_live_"),
		Run: func(r *http.Request) bool { return r.Method == http.MethodPost },
		Usage: func(r *http.Request) string {
			if r.Method == http.MethodPost {
				return "tokens"
			}
			return ""
		},
	})
	if err != nil {
		return nil, err
	}
	return limit(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(model)
			// The customer's key and account headers stay here, and the response comes uncompressed.
			r.Out.Header = only(r.In.Header, "Content-Type", "Anthropic-Version", "Anthropic-Beta")
		},
		ModifyResponse: func(res *http.Response) error {
			res.Header = only(res.Header, "Content-Type", "Retry-After", "X-Should-Retry") // nothing about the provider account
			httplimit.SettleUsage(res.Request.Context(), "tokens", res)
			return nil
		},
	}), nil
}

// only returns the headers of h that have these names.
func only(h http.Header, names ...string) http.Header {
	kept := http.Header{}
	for _, name := range names {
		if values := h[name]; values != nil {
			kept[name] = values
		}
	}
	return kept
}
