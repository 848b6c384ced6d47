package config

import (
	"errors"
	"slices"
	"strings"

	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/internal/configfile/textfile"
	"github.com/overten/sluice/internal/web/httptext"
)

// parseUpstreamKey returns the key in data, the contents of a file. Beside comments and empty lines the file must have one
// line, with the key alone, in ASCII without blanks. The error quotes nothing of the file.
func parseUpstreamKey(data []byte) (string, error) {
	lines := slices.Collect(textfile.Lines(textfile.Decode(data)))
	if len(lines) != 1 {
		return "", errors.New("must contain exactly one line, with the key")
	}
	key := lines[0].Value
	if key == "" || strings.ContainsFunc(key, httptext.Unprintable) || strings.Contains(key, " ") || textfile.CheckBareKey(key) != nil {
		return "", errors.New("must contain only the key, in ASCII, without spaces and without a Bearer or NAME= prefix")
	}
	return key, nil
}

// UpstreamSecret returns the upstream's key if clients must not see it, and otherwise "". The
// usual placeholders for a server that needs no key protect nothing, and occur in ordinary errors.
func (c *Config) UpstreamSecret() string {
	if strings.EqualFold(c.UpstreamKey, "none") || c.UpstreamKey == "EMPTY" {
		return ""
	}
	return c.UpstreamKey
}

// reservedHeaders cannot carry the upstream's key, because HTTP or the gateway needs them.
var reservedHeaders = httptext.HeaderSet{
	Names: []string{
		"host", "connection", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade", "http2-settings",
		"expect", "accept", "range", "forwarded", "via", "x-request-id",
	},
	Prefixes: []string{"content-", "accept-", "if-", "proxy-", "sec-websocket-", "x-forwarded-", "x-ratelimit-"},
}

// keyHeaderProblems returns the problem of c.UpstreamKeyHeader, or nil. It does not quote the value,
// which may be the key by mistake.
func (c validator) keyHeaderProblems() []problem {
	const examples = "such as Authorization, X-Api-Key or api-key"
	var text string
	switch name := c.UpstreamKeyHeader; {
	case name == "":
		return nil
	case !httptext.IsToken(name) || apikey.Reveals(name, c.UpstreamKey) && len(c.UpstreamKey) >= apikey.LongSecret:
		text = "must be a header name only, " + examples
	case strings.EqualFold(name, "Bearer"):
		text = "must be a header name: use Authorization to send the key as a Bearer token"
	case reservedHeaders.Has(httptext.PlainName(name)):
		text = "this header is reserved by HTTP or by the gateway: use the header in which the upstream expects its key, " + examples
	case c.UpstreamKey == "":
		text = "has no effect without upstream_key_file: add upstream_key_file, or remove this field"
	default:
		return nil
	}
	return []problem{{Field: "upstream_key_header", Text: text}}
}

// customerProblems returns a problem if clients send keys and none of them could get the upstream's key.
//
// isReload says that a running gateway has had an upstream key before. It may lose its last customer,
// because rejecting that policy would undo the revocation.
func (c validator) customerProblems(isReload bool) []problem {
	text := "only customers get this key, and "
	switch p := c.Policy; {
	case c.UpstreamKey == "" || !c.clientsSendKeys() || c.looksUpAnyKeys() || p.ActiveKeys() > 0:
		return nil
	case p.BuiltIn():
		text += `without the nodes' policy file the gateway knows none: add the line "policy: policy.yaml", ` +
			"and list your customers' keys in that file, or look them up with key_lookup"
	case isReload || p.RequireKnownKeys() && p.Keys() > 0: // the operator has blocked all customers
		return nil
	case p.KeyLookup() != nil:
		text += "no key would be looked up: add the policy's key_lookup.prefixes to key_prefixes"
	default:
		text += `the policy has none: add each customer's key to the policy, as in "keys: [{sha256: HASH, tier: ` + p.Tiers()[0].Name() +
			`}]" with the HASH that sluice policy hash prints, or look the keys up with key_lookup`
	}
	return []problem{{Field: "upstream_key_file", Text: text}}
}
