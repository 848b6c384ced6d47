package envoy

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
	"github.com/overten/sluice/server/internal/port/answer"
)

// privateHeaders keep the API's response to a request with a key out of shared caches. A node never
// sees that response, so Envoy adds them to the API's own Cache-Control and Vary.
var privateHeaders = [...]answer.Header{
	{Name: "Cache-Control", Value: "private"},
	{Name: "Vary", Value: "Authorization, X-Api-Key"},
}

// privateOptions are privateHeaders for ext_authz. All responses share them.
var privateOptions = func() (options []*envoyv1.HeaderOption) {
	for _, h := range privateHeaders {
		options = append(options, &envoyv1.HeaderOption{
			Header:       &envoyv1.Header{Key: h.Name, Value: h.Value},
			AppendAction: int32(corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD),
		})
	}
	return options
}()
