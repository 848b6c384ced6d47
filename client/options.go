package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// DefaultTimeout is how long a call may take unless [WithTimeout] says otherwise.
//
// If you set no timeout and the policy is [FailClosed], checks and acquisitions wait for up to one second
// instead of failing, provided that a node confirms within DefaultTimeout that the cluster is alive. That
// covers a slow node, a failover and a key lookup. They never wait beyond the deadline of their
// context, or after [ErrOverloaded].
const DefaultTimeout = 50 * time.Millisecond

// An Option changes how a Client works. Pass it to [New].
type Option func(*options)

type options struct {
	timeout time.Duration
	policy  Policy
	dial    []grpc.DialOption
	anyPort bool // a target may have no port, as dial may turn on TLS or have a dialer
	log     *slog.Logger
	denials bool // rate denials are remembered

	hasTimeout bool // the user has set timeout
	targetOnly bool

	allowance *Allowance // nil: failing open has no limit

	observers observers

	err error // the first option that is wrong
}

// readOptions returns the defaults, changed by opts in their order. The error names the first option that is wrong.
func readOptions(opts []Option) (*options, error) {
	o := &options{timeout: DefaultTimeout, log: slog.Default(), denials: true}
	for i, opt := range opts {
		if opt == nil {
			return nil, fmt.Errorf("client: option %d is nil", i+1)
		}
		opt(o)
	}
	return o, o.validate()
}

// refuse makes New fail with this problem, which begins with the name of the option. If an earlier option was wrong
// too, New fails with the problem of that one.
func (o *options) refuse(problem string) {
	if o.err == nil {
		o.err = errors.New("client: " + problem)
	}
}

// validate returns an error that names the first option that is wrong, or nil. Call it after all options are applied. For a
// positive timeout below 1 ms it only logs a warning.
func (o *options) validate() error {
	if o.timeout <= 0 {
		o.refuse(fmt.Sprintf("WithTimeout: %v is not positive", o.timeout))
	}
	if o.policy < FailClosed || o.policy > FailOpenRefused {
		o.refuse(fmt.Sprintf("WithPolicy: there is no %v", o.policy))
	}
	if o.err == nil && o.timeout < time.Millisecond {
		o.log.Warn("the timeout is too short for any limiter to respond: pass a duration such as 50*time.Millisecond to WithTimeout",
			"timeout", o.timeout, "policy", o.policy.String())
	}
	return o.err
}

// WithTimeout sets how long each call waits for the nodes, with all its tries. It must be positive; the default is
// [DefaultTimeout]. With this option, calls never wait longer for a slow cluster, even if d is DefaultTimeout.
// For a longer timeout of single calls see [WithCallTimeout].
//
// Time that the call loses in this process doesn't count: while the process is short of CPU time or paused, or while the
// call waits behind others of its key. That extends a call to one second at most, and never beyond the deadline of its
// context. So for a hard limit below one second, give the context a deadline.
func WithTimeout(d time.Duration) Option {
	return func(o *options) { o.timeout, o.hasTimeout = d, true }
}

// WithPolicy sets what becomes of requests that the limiter does not decide. Without this option they fail:
// [FailClosed].
func WithPolicy(p Policy) Option { return func(o *options) { o.policy = p } }

// WithDialOptions adds options for grpc's connections to the nodes. They override the client's own. Without [WithTLS],
// or transport credentials among them, connections are neither encrypted nor authenticated, which suits only a trusted
// network.
func WithDialOptions(opts ...grpc.DialOption) Option {
	return func(o *options) {
		if slices.Contains(opts, nil) {
			o.refuse("WithDialOptions: an option is nil")
		}
		o.dial = append(o.dial, opts...)
		o.anyPort = o.anyPort || len(opts) > 0
	}
}

// WithLogger sets where the client logs, as when a lease is lost, or when an outage of the limiter begins or ends. It
// never logs a key. nil, or no such option: slog.Default.
func WithLogger(l *slog.Logger) Option {
	return func(o *options) {
		if l != nil {
			o.log = l
		}
	}
}

// WithoutDenyCache sends every call to the limiter, and remembers no denial.
//
// Without this option the client caches a rate-limited decision, and returns it ([Decision].Cached) for
// requests with the same key, tier and costs until its wait is over. A flood of one request then costs
// the limiter about one call a second, whatever the number of callers. This applies to checks, CheckAll,
// runs and reservations. If a cheaper request could still pass and change the numbers, the cache is used
// only while the request comes more than ten times a second. An Acquire that may join a run is always sent.
//
// If a call gets no decision, a remembered denial takes the place of the fail policy until its wait is over. It then covers
// every request of the tier that needs at least as much of the same limit. Up to 65,536 denials are kept, by hashes of
// their keys. With this option, a denied key also fails open when an overloaded node rejects its call.
func WithoutDenyCache() Option { return func(o *options) { o.denials = false } }

// WithTargetOnly makes the client connect only to the addresses in its target, and not to the other members of their cluster. Use
// it if all calls must pass through a proxy. Nodes then forward most calls to the key's leader, which takes one more hop.
func WithTargetOnly() Option { return func(o *options) { o.targetOnly = true } }

// WithTLS encrypts the connections to the nodes, which are plain text otherwise. Each node's certificate must be valid
// for the address that the node advertises, or for config.ServerName. With nil the defaults of crypto/tls count.
//
// If nodes ask for a client certificate, return it from config.GetClientCertificate, and do not set Certificates: the
// function is called for each connection, so a renewed certificate is used without a restart. Nodes end connections
// whose client certificate has expired, and the client then connects again.
//
// WithTLS copies config: later changes do not count. Before nodes get certificates of a new authority, restart this
// program with both authorities in config.RootCAs.
func WithTLS(config *tls.Config) Option {
	return WithDialOptions(grpc.WithTransportCredentials(credentials.NewTLS(config)))
}

// WithToken sends a token with each gRPC call, for nodes that ask for one. The function returns the token alone,
// without the word Bearer. It is called for each gRPC call, which may carry many checks, from many goroutines, and must
// not block. White space around the token, such as the end of a line, is removed. An empty token counts as none.
// Without TLS others on the network can read the token.
func WithToken(token func() string) Option {
	return func(o *options) {
		if token == nil {
			o.refuse("WithToken: the function is nil")
			return
		}
		o.dial = append(o.dial, grpc.WithPerRPCCredentials(Token(token)))
	}
}

// A Token is a function that returns a token, as credentials for grpc.WithPerRPCCredentials. [WithToken] is simpler.
type Token func() string

// GetRequestMetadata returns the header with the token. grpc calls it for each call, from many goroutines. It returns
// an error if the token has characters that no header can have: the call then fails as if the limiter had refused the
// token.
func (t Token) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if t == nil {
		return nil, errors.New("client: the Token is nil")
	}
	token := strings.TrimSpace(t())
	if !isPrintable(token) {
		return nil, errors.New("client: the token has characters that are not printable ASCII")
	}
	return map[string]string{"authorization": "Bearer " + token}, nil
}

// RequireTransportSecurity returns false: the token may be sent without TLS, as over loopback.
func (t Token) RequireTransportSecurity() bool { return false }
