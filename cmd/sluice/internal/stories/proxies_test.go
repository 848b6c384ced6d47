package stories

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/cmd/sluice/internal/stacktest"
)

// This file plays the proxies that call a node about each request.

const (
	leaseHeader       = "X-RateLimit-Lease"
	idempotencyHeader = "X-Sluice-Idempotency-Key"
	proxyTimeout      = 300 * time.Millisecond // as in the sample configurations
)

// proxySettings returns the cost and the lease setting of a route. Proxies can reserve tokens only
// with a slot.
func proxySettings(k kind) (cost, lease string) {
	if k == plain {
		return "1", "0"
	}
	return fmt.Sprintf("1;%s=%d", meter, reservedTokens), "1"
}

func openAuth(w *world) sender { return forwardAuth(w, entryNode, "/v1/auth") }

func openIdempotentAuth(w *world, node int) sender {
	send := forwardAuth(w, node, "/v1/idempotent-auth")
	return func(ctx context.Context, r request) (response, error) {
		r.header = r.headerWith(http.Header{idempotencyHeader: {r.idempotencyKey}})
		return send(ctx, r)
	}
}

// forwardAuth plays a proxy that passes on its client's headers and query.
func forwardAuth(w *world, node int, path string) sender {
	client, url := w.HTTPClient(), "http://"+w.Nodes[node].HTTPAddr()+path+"?lease="
	return func(ctx context.Context, r request) (response, error) {
		cost, lease := proxySettings(r.kind)
		h := r.headerWith(http.Header{"X-Api-Key": {r.key}, "X-Sluice-Cost": {cost}, "X-Sluice-Token": {stacktest.Token}})
		res, body, err := client.Do(ctx, http.MethodPost, url+lease+"&"+r.query, h, nil)
		if err != nil {
			return response{}, err
		}
		return w.runAPI(r, response{readResponse(res.StatusCode, res.Header, body), res.Header.Get(leaseHeader)})
	}
}

func openExtAuthz(w *world, node int) sender {
	client := authv3.NewAuthorizationClient(w.DialGRPC(w.Nodes[node]))
	return func(ctx context.Context, r request) (response, error) {
		ctx, cancel := context.WithTimeout(ctx, proxyTimeout)
		defer cancel()
		cost, lease := proxySettings(r.kind)
		headers := map[string]string{"x-api-key": r.key}
		for name := range r.header {
			headers[strings.ToLower(name)] = r.header.Get(name)
		}
		ctx = metadata.AppendToOutgoingContext(ctx, "x-sluice-idempotent", "1")
		res, err := client.Check(ctx, &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
			ContextExtensions: map[string]string{"cost": cost, "lease": lease},
			Request: &authv3.AttributeContext_Request{
				Http: &authv3.AttributeContext_HttpRequest{Id: r.runID, Path: "/?" + r.query, Headers: headers},
			},
		}})
		if err != nil {
			return response{}, err
		}
		if d := res.GetDeniedResponse(); d != nil {
			return response{visible: readResponse(int(d.GetStatus().GetCode()), stacktest.HeaderOf(d.GetHeaders()), []byte(d.GetBody()))}, nil
		}
		toClient, toAPI := stacktest.HeaderOf(res.GetOkResponse().GetResponseHeadersToAdd()), stacktest.HeaderOf(res.GetOkResponse().GetHeaders())
		return w.runAPI(r, response{readResponse(http.StatusOK, toClient, nil), toAPI.Get(leaseHeader)})
	}
}

func openRateLimit(w *world) sender {
	client := ratelimitv3.NewRateLimitServiceClient(w.DialGRPC(w.Nodes[entryNode]))
	return func(ctx context.Context, r request) (response, error) {
		ctx, cancel := context.WithTimeout(ctx, proxyTimeout)
		defer cancel()
		ctx = metadata.AppendToOutgoingContext(ctx, "x-request-id", r.header.Get("X-Request-Id"))
		res, err := client.ShouldRateLimit(ctx, &ratelimitv3.RateLimitRequest{
			Domain:      "api",
			Descriptors: []*commonv3.RateLimitDescriptor{{Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: r.key}}}},
		})
		status, h := http.StatusOK, http.Header{}
		if res.GetOverallCode() != ratelimitv3.RateLimitResponse_OK {
			status = http.StatusTooManyRequests
		}
		for _, header := range res.GetResponseHeadersToAdd() {
			h.Add(header.GetKey(), header.GetValue())
		}
		return response{visible: readResponse(status, h, res.GetRawBody())}, err
	}
}
