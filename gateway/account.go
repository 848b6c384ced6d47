package gateway

import (
	"net/http"
	"strings"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/internal/web/httptext"
)

// With an upstream key, the account at the provider is the operator's. Customers may neither
// choose how it is used nor learn about it, so the headers in this file are removed.

var (
	// credentialHeaders could take the place of the operator's key. They are removed only from
	// requests, as an ordinary API may issue a token in one.
	credentialHeaders = httptext.HeaderSet{Names: []string{
		"authorization", "x-api-key", "api-key", "ocp-apim-subscription-key", "x-ms-authorization-auxiliary",
		"x-goog-api-key", "x-serverless-authorization", "x-amz-security-token", "xi-api-key",
	}}

	// providerHeaders select or describe an account at a provider, or at a gateway such as LiteLLM.
	providerHeaders = httptext.HeaderSet{
		Names: []string{
			"x-goog-user-project", "x-goog-quota-user", "x-hf-bill-to", "groq-organization",
			"x-ms-deployment-name", "azureml-model-session",
		},
		Prefixes: []string{
			"openai-organization", "openai-project", "anthropic-organization", "anthropic-workspace", "anthropic-user-profile",
			"anthropic-ratelimit-", "anthropic-priority-", "anthropic-fast-", "ocp-apim-trace", "x-goog-iam-",
			"x-ratelimit-limit-requests", "x-ratelimit-remaining-requests", "x-ratelimit-reset-requests",
			"x-ratelimit-limit-tokens", "x-ratelimit-remaining-tokens", "x-ratelimit-reset-tokens",
			"x-openrouter-", "x-litellm-", "llm-provider-", "x-portkey-", "helicone-", "cf-aig-",
		},
	}
	// callHeaders are exceptions to providerHeaders: they concern only one call.
	callHeaders = httptext.HeaderSet{Names: []string{"x-litellm-call-id", "x-litellm-timeout", "x-litellm-stream-timeout"}}

	// modelHeaders concern the account only on routes with API. An ordinary API may need them.
	modelHeaders = httptext.HeaderSet{
		Names: []string{
			"cookie", "set-cookie", "apikey", "x-auth-token", "x-access-token", "x-api-token",
			"http-referer", "x-title", "x-ms-region", "ratelimit",
		},
		Prefixes: []string{"x-ratelimit-", "x-rate-limit-", "ratelimit-"},
	}
)

// aboutAccount reports whether a header concerns the operator's account on a route with this API,
// which may be empty. name must have the form that httptext.PlainName returns.
func aboutAccount(name string, api modelapi.API) bool {
	return providerHeaders.Has(name) && !callHeaders.Has(name) || api != "" && modelHeaders.Has(name)
}

// removeAccountChoices removes from h, a request's header or trailer, all credentials and
// everything that selects an account.
func (r *rules) removeAccountChoices(h http.Header, api modelapi.API) {
	keyHeader := httptext.PlainName(r.UpstreamKeyHeader)
	for name := range h {
		plain := strings.TrimPrefix(httptext.PlainName(name), "x-pass-") // LiteLLM forwards these without the prefix
		if plain == keyHeader || credentialHeaders.Has(plain) || aboutAccount(plain, api) {
			delete(h, name)
		}
	}
	removeAccountProtocols(h)
}

// accountProtocols are the WebSocket subprotocols in which OpenAI's Realtime API takes a key, an
// organization and a project, because browsers cannot set headers there.
var accountProtocols = httptext.HeaderSet{Prefixes: []string{"openai-insecure-api-key.", "openai-organization.", "openai-project."}}

func removeAccountProtocols(h http.Header) {
	const name = "Sec-Websocket-Protocol"
	if h[name] == nil {
		return
	}
	var kept []string
	for protocol := range strings.SplitSeq(strings.Join(h[name], ","), ",") {
		if protocol = strings.TrimSpace(protocol); !accountProtocols.Has(protocol) {
			kept = append(kept, protocol)
		}
	}
	delete(h, name)
	if len(kept) > 0 {
		h.Set(name, strings.Join(kept, ", "))
	}
}

// hideAccount removes from h what clients must not see of the upstream's account: its key, its
// details and, on a route with API, its rate limits. h is the header of any of the upstream's
// responses, or a trailer.
func (r *rules) hideAccount(h http.Header, api modelapi.API) {
	if api != "" {
		modelapi.RemoveLimits(h)
	}
	if r.UpstreamKey == "" {
		return
	}
	removeSecret(h, r.UpstreamSecret())
	removeSecretDetails(h, r.UpstreamSecret())
	for name := range h {
		if aboutAccount(httptext.PlainName(name), api) {
			delete(h, name)
		}
	}
}
