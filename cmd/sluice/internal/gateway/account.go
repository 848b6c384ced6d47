package gateway

import (
	"net/http"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/modelapi"
)

// With an upstream key, the account at the provider is the operator's. Customers may neither
// choose how it is used nor learn about it, so the headers in this file are removed.

// A headerSet has names of headers, in the form that plainName returns.
type headerSet struct{ names, prefixes []string }

func (s *headerSet) has(name string) bool {
	return slices.Contains(s.names, name) ||
		slices.ContainsFunc(s.prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

var (
	// credentialHeaders could take the place of the operator's key. They are removed only from
	// requests, as an ordinary API may issue a token in one.
	credentialHeaders = headerSet{names: []string{
		"authorization", "x-api-key", "api-key", "ocp-apim-subscription-key", "x-ms-authorization-auxiliary",
		"x-goog-api-key", "x-serverless-authorization", "x-amz-security-token", "xi-api-key",
	}}

	// providerHeaders select or describe an account at a provider, or at a gateway such as LiteLLM.
	providerHeaders = headerSet{
		names: []string{
			"x-goog-user-project", "x-goog-quota-user", "x-hf-bill-to", "groq-organization",
			"x-ms-deployment-name", "azureml-model-session",
		},
		prefixes: []string{
			"openai-organization", "openai-project", "anthropic-organization", "anthropic-workspace", "anthropic-user-profile",
			"anthropic-ratelimit-", "anthropic-priority-", "anthropic-fast-", "ocp-apim-trace", "x-goog-iam-",
			"x-ratelimit-limit-requests", "x-ratelimit-remaining-requests", "x-ratelimit-reset-requests",
			"x-ratelimit-limit-tokens", "x-ratelimit-remaining-tokens", "x-ratelimit-reset-tokens",
			"x-openrouter-", "x-litellm-", "llm-provider-", "x-portkey-", "helicone-", "cf-aig-",
		},
	}
	// callHeaders are exceptions to providerHeaders: they concern only one call.
	callHeaders = headerSet{names: []string{"x-litellm-call-id", "x-litellm-timeout", "x-litellm-stream-timeout"}}

	// modelHeaders concern the account only on routes with API. An ordinary API may need them.
	modelHeaders = headerSet{
		names: []string{
			"cookie", "set-cookie", "apikey", "x-auth-token", "x-access-token", "x-api-token",
			"http-referer", "x-title", "x-ms-region", "ratelimit",
		},
		prefixes: []string{"x-ratelimit-", "x-rate-limit-", "ratelimit-"},
	}
)

// aboutAccount reports whether a header concerns the operator's account on a route with this API,
// which may be empty. name must have the form that plainName returns.
func aboutAccount(name string, api modelapi.API) bool {
	return providerHeaders.has(name) && !callHeaders.has(name) || api != "" && modelHeaders.has(name)
}

// removeAccountChoices removes from h, a request's header or trailer, all credentials and
// everything that selects an account.
func (x *exchange) removeAccountChoices(h http.Header) {
	keyHeader := plainName(x.rules.UpstreamKeyHeader)
	for name := range h {
		plain := strings.TrimPrefix(plainName(name), "x-pass-") // LiteLLM forwards these without the prefix
		if plain == keyHeader || credentialHeaders.has(plain) || aboutAccount(plain, x.route.API) {
			delete(h, name)
		}
	}
	removeAccountProtocols(h)
}

// accountProtocols are the WebSocket subprotocols in which OpenAI's Realtime API takes a key, an
// organization and a project, because browsers cannot set headers there.
var accountProtocols = headerSet{prefixes: []string{"openai-insecure-api-key.", "openai-organization.", "openai-project."}}

func removeAccountProtocols(h http.Header) {
	const name = "Sec-Websocket-Protocol"
	if h[name] == nil {
		return
	}
	var kept []string
	for protocol := range strings.SplitSeq(strings.Join(h[name], ","), ",") {
		if protocol = strings.TrimSpace(protocol); !accountProtocols.has(protocol) {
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
func (x *exchange) hideAccount(h http.Header) {
	if x.route.API != "" {
		modelapi.RemoveLimits(h)
	}
	if x.rules.UpstreamKey == "" {
		return
	}
	removeSecret(h, x.rules.upstreamSecret())
	removeSecretDetails(h, x.rules.upstreamSecret())
	for name := range h {
		if aboutAccount(plainName(name), x.route.API) {
			delete(h, name)
		}
	}
}
