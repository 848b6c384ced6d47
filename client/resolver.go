package client

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"

	"github.com/overten/sluice/internal/socket/address"
)

// How often a name is looked up while connections to its addresses fail: at once if the last lookup was lookupCalm ago,
// else after a pause that doubles.
const (
	minLookupPause = time.Second
	maxLookupPause = 5 * time.Second
	lookupCalm     = 10 * time.Second
)

// names is the resolver of a node's DNS name. grpc's own resolver waits 30 seconds between two lookups: for so long a
// client would dial the old addresses of nodes that have all moved. grpc can shorten that only for the whole process,
// which is not the client's to change. So names makes a new resolver of grpc's for each lookup.
type names struct {
	dns       resolver.Builder
	again     chan struct{} // has an element if the name is to be looked up again
	unknown   atomic.Bool   // the name does not exist: the last answer had no address
	plainText atomic.Bool   // the connection is not encrypted
}

// newNames returns the resolver for one node, to be passed to grpc.WithResolvers. It looks nothing up before grpc calls
// Build.
func newNames() *names {
	return &names{dns: resolver.Get("dns"), again: make(chan struct{}, 1)}
}

// Scheme returns the scheme of DNS names, which grpc also assumes for targets without a scheme.
func (n *names) Scheme() string { return n.dns.Scheme() }

// Build is called by grpc for a new connection. It does not wait: target is looked up in the background until grpc
// closes the resolver that Build returns. A target without a port gets usualPort if the connection is not encrypted.
func (n *names) Build(target resolver.Target, cc resolver.ClientConn, opts resolver.BuildOptions) (resolver.Resolver, error) {
	if isPlainText(opts) {
		n.plainText.Store(true)
		target = withPort(target, usualPort)
	}
	if isIPAddress(target) {
		return n.dns.Build(target, cc, opts)
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &lookups{names: n, cancel: cancel, result: make(chan bool, 1)}
	lookUp := func() (resolver.Resolver, error) { return n.dns.Build(target, &lookup{ClientConn: cc, of: l}, opts) }
	first, err := lookUp()
	if err != nil {
		cancel()
		return nil, err
	}
	l.running.Go(func() { l.run(ctx, first, lookUp) })
	return l, nil
}

// isPlainText reports whether a connection with these options is not encrypted. It returns false if only a credentials
// bundle knows.
func isPlainText(opts resolver.BuildOptions) bool {
	return opts.DialCreds != nil && opts.DialCreds.Info().SecurityProtocol == insecure.NewCredentials().Info().SecurityProtocol
}

// withPort returns a copy of target with this port, such as "7070", if it has none. grpc would take 443, whether TLS is spoken or
// not.
func withPort(target resolver.Target, port string) resolver.Target {
	endpoint := target.Endpoint()
	if _, _, err := net.SplitHostPort(endpoint); err == nil {
		return target
	}
	host := strings.TrimSuffix(strings.TrimPrefix(endpoint, "["), "]")
	target.URL.Path, target.URL.Opaque = "/"+net.JoinHostPort(host, port), ""
	return target
}

// isIPAddress reports whether target is an IP address, with or without a port, and not a name.
func isIPAddress(target resolver.Target) bool {
	_, err := netip.ParseAddr((&url.URL{Host: target.Endpoint()}).Hostname())
	return err == nil
}

// lookUpAgain asks for another lookup of the name, and does not wait for it. The lookup is made in the background, one
// to five seconds after the last one at the earliest. For an IP address there is none.
func (n *names) lookUpAgain() {
	select {
	case n.again <- struct{}{}:
	default: // somebody has asked already
	}
}

// lookups is the resolver of one connection.
type lookups struct {
	*names
	cancel  context.CancelFunc
	running sync.WaitGroup
	result  chan bool // has room for one element: whether the current lookup found addresses that grpc can use
}

// ResolveNow is called by grpc when a connection fails. It asks for another lookup of the name, and does not wait for
// it.
func (l *lookups) ResolveNow(resolver.ResolveNowOptions) { l.lookUpAgain() }

// Close ends the lookups and waits for their goroutine.
func (l *lookups) Close() {
	l.cancel()
	l.running.Wait()
}

// run keeps the addresses of the name up to date, and blocks until ctx has ended. current is a lookup that has begun.
// Whenever a lookup has failed, or another is asked for, run closes the old one and begins the next by lookUp, after a
// pause if need be. Build starts run in the background; Close ends it and waits for it.
func (l *lookups) run(ctx context.Context, current resolver.Resolver, lookUp func() (resolver.Resolver, error)) {
	pause := minLookupPause
	for begun := time.Now(); ; begun = time.Now() {
		found := false
		select {
		case found = <-l.result:
		case <-ctx.Done():
		}
		if found {
			select {
			case <-l.again:
			case <-ctx.Done():
			}
		}
		current.Close()
		if time.Since(begun) > lookupCalm {
			pause = minLookupPause
		}
		if !sleep(ctx, time.Until(begun.Add(pause))) {
			return
		}
		pause = min(2*pause, maxLookupPause)
		select { // a second result of the resolver that was closed
		case <-l.result:
		default:
		}
		next, err := lookUp()
		if err != nil { // impossible, as the same target was accepted before
			return
		}
		current = next
	}
}

// A lookup stands between one resolver of grpc's and the connection, and notes what the resolver finds.
type lookup struct {
	resolver.ClientConn
	of *lookups
}

// UpdateState is called by grpc's resolver with the addresses of the name, which may be none, and passes them to the
// connection. It returns the connection's error, after which the name is looked up again.
func (l *lookup) UpdateState(s resolver.State) error {
	l.of.unknown.Store(len(s.Addresses) == 0 && len(s.Endpoints) == 0)
	err := l.ClientConn.UpdateState(s)
	l.setResult(err == nil)
	return err
}

// ReportError is called by grpc's resolver if the name server did not answer. The name is then looked up again.
func (l *lookup) ReportError(err error) {
	l.ClientConn.ReportError(err)
	l.setResult(false)
}

// setResult reports to run whether the lookup found addresses that grpc can use. It never blocks: while run has not read the last
// result, a further one is dropped.
func (l *lookup) setResult(found bool) {
	select {
	case l.of.result <- found:
	default:
	}
}

// usualPort is the port on which nodes answer gateways, unless their operator chose another.
const usualPort = "7070"

// targets returns the rules by which address.Targets reads the target of New, as the caller's options may allow more.
// It returns no addresses.
func (o *options) targets() address.TargetOptions {
	return address.TargetOptions{UsualPort: usualPort, AnyPort: o.anyPort, Resolves: o.resolves}
}

// resolves reports whether grpc has a resolver for scheme when it gets the caller's dial options. Only a
// grpc.ClientConn knows that, so one is made, and closed before it connects to anything.
func (o *options) resolves(scheme string) bool {
	conn, err := grpc.NewClient(scheme+":///x", append(dialDefaults(), o.dial...)...)
	if err != nil {
		return false
	}
	defer conn.Close()
	return strings.HasPrefix(conn.CanonicalTarget(), scheme+":")
}
