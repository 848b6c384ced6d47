package httplimit_test

import (
	"net/http"
	"net/http/httputil"
	"net/url"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
)

// limitModel returns a proxy for a model server. Each request reserves 2,000 tokens, and counts what its answer says.
func limitModel(limiter *client.Client, model *url.URL) (http.Handler, error) {
	limit, err := httplimit.New(limiter, httplimit.Config{
		Key:     httplimit.Bearer("sk_live_"),
		Meters:  func(*http.Request) client.Meters { return client.Meter("tokens", 2000) },
		Reserve: func(*http.Request) bool { return true },
	})
	if err != nil {
		return nil, err
	}
	return limit(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(model)
			r.Out.Header.Del("Authorization")
			r.Out.Header.Del("X-Api-Key")
			r.Out.Header.Del("Accept-Encoding")
		},
		ModifyResponse: func(res *http.Response) error {
			httplimit.SettleUsage(res.Request.Context(), "tokens", res)
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, _ error) {
			httplimit.SetMeter(r.Context(), "tokens", 0)
			w.WriteHeader(http.StatusBadGateway)
		},
	}), nil
}
