package config

import (
	"net/netip"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/gateway/internal/upstream"
	"github.com/overten/sluice/gateway/route"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
)

// Bounds of a Config.
const (
	minTimeout, maxTimeout = time.Millisecond, 10 * time.Second
	minCeiling, maxCeiling = 10 * time.Millisecond, 24 * time.Hour
	maxRoutes              = 1000
	maxAllowance           = 1_000_000
)

// A Config says how a gateway works. Begin with [DefaultConfig].
type Config struct {
	// Limiter is the node's address, host:port, or another target of gRPC such as dns:///sluice-nodes:7070, or several of
	// them separated by commas. Fail says what happens to requests that no node decides, Allowance how many of them
	// may fail open (nil: all), and Timeout (1 ms to 10 s) how long a call waits for the nodes. The limiter's client
	// applies these, so create it with [Config.ClientOptions].
	Limiter   string
	Fail      client.Policy
	Allowance *client.Allowance
	Timeout   time.Duration
	// TargetOnly keeps the client from connecting to other nodes than those of Limiter.
	TargetOnly bool
	// HasTimeout says that the user has set Timeout. Otherwise the client's default applies, with which
	// requests that would fail closed wait for a slow cluster.
	HasTimeout bool
	// LookupTimeout (1 ms to 10 s) is how long a request waits for the lookup of a key that isn't cached.
	LookupTimeout time.Duration

	// LimitingOff is the emergency switch: no request is counted or limited, and no node is called.
	// What the gateway rejects by its own Policy and Routes is still rejected.
	LimitingOff bool

	// Policy should be the same as the node's. The gateway looks up in it which tier a key has, and how much the
	// tier may upload. The built-in policy means that the gateway doesn't know the nodes' policy, so none of its
	// limits apply.
	Policy *policy.Policy
	// KeyPrefixes are what API keys begin with. Empty: a key may begin with anything.
	KeyPrefixes []string
	// KeyFrom has the places in which a request may have its key. Empty: a bearer token and X-Api-Key.
	KeyFrom keysource.List
	// OnDenial locks a key out after a rate limit has denied it. It is zero without on_denial.
	OnDenial admit.Lockout
	// Charge says for which responses some meters are given back. nil: for none.
	Charge *admit.ChargeRule
	// Anonymous is for requests without a key.
	Anonymous Anonymous
	// TrustedProxies are the networks of proxies whose headers about the client, such as X-Forwarded-For, are believed.
	TrustedProxies []netip.Prefix
	// CORS is for pages in browsers.
	CORS CORS
	// Responses set the headers of responses, and the status and the text of the gateway's errors.
	Responses template.List
	// Errors says what clients get of the upstream's errors, unless their route has a setting of its
	// own. For the default, see [Config.ErrorsOn].
	Errors route.Errors
	// SyncCeiling is how long a request may take at the upstream, until the last byte of its response: 10 ms to 24 h.
	SyncCeiling time.Duration
	// Memory limits the memory that clients can hold.
	Memory Memory
	// MaxCachedKeys limits the cache of key lookups. 0: lookup.DefaultMaxKeys. It is not in the
	// configuration file, and only [New] reads it.
	MaxCachedKeys int
	// AlwaysShowLimits gives a response without numbers the limit of its caller's tier, with nothing
	// remaining. It is for the demo, whose API promises the headers on every response and rejects all
	// requests that aren't counted. It is not in the configuration file.
	AlwaysShowLimits bool
	// UpstreamKey is what the upstream gets in place of the client's key. Empty: it gets the client's.
	UpstreamKey string
	// UpstreamKeyHeader is the header in which the upstream gets UpstreamKey: as a Bearer token in
	// Authorization, and alone in any other. Empty: the header that the client used.
	UpstreamKeyHeader string
	// UpstreamProxy is the URL of the proxy through which the upstream is reached, or "environment"
	// for that of HTTPS_PROXY or HTTP_PROXY. Empty: none. It may have a password, so show ProxyName.
	UpstreamProxy string
	// Models is the price list for routes with Usage, with up to 1000 entries. Empty: each token is
	// one unit, and any model passes.
	Models []Model
	// Routes are the exceptions, up to 1000. A request that matches none of them needs a key, is open to all tiers,
	// takes one unit and is no run.
	Routes []route.Rule
}

// Default returns the configuration of a gateway without a file. It asks a node on this machine, has the
// built-in policy, and refuses requests that no node decides. The sync ceiling is 300 s, and there are no routes.
func Default() Config {
	return Config{
		Limiter:       "127.0.0.1:7070",
		Fail:          client.FailClosed,
		Timeout:       client.DefaultTimeout,
		LookupTimeout: time.Second,
		Policy:        policy.Default(),
		KeyPrefixes:   []string{sampleKeyPrefix},
		SyncCeiling:   300 * time.Second,
	}
}

// ClientOptions returns the options for the limiter's client that follow from c.
func (c *Config) ClientOptions() []client.Option {
	options := []client.Option{
		client.WithPolicy(c.Fail),
		client.WithDialOptions(grpc.WithPerRPCCredentials(lookedUpMetadata{gatewayv1.LookedUp: "1"})),
	}
	if c.TargetOnly {
		options = append(options, client.WithTargetOnly())
	}
	if c.HasTimeout {
		options = append(options, client.WithTimeout(c.Timeout))
	}
	if c.Allowance != nil {
		options = append(options, client.WithAllowance(*c.Allowance))
	}
	return options
}

// ProxyName returns UpstreamProxy without its user and password, or "" if there is none.
func (c *Config) ProxyName() string { return upstream.ProxyName(c.UpstreamProxy) }
