package server_test

import (
	"context"
	"crypto/tls"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

// A visitor calls a node on the network in memory, from an address of its own.
type visitor struct {
	t    *testing.T
	from string // IP address
	credential
}

const otherMachine = "198.51.100.77"

func (v visitor) connect(ctx context.Context, address string) (net.Conn, error) {
	return memoryNetwork(v.t).DialFrom(ctx, netip.MustParseAddr(v.from), address)
}

// call sends an empty message to a gRPC method of any kind, and returns the error of the first response.
func (v visitor) call(address, method string, options ...grpc.DialOption) error {
	ctx, cancel := context.WithTimeout(v.t.Context(), time.Second)
	defer cancel()
	if v.tls != nil {
		options = append(options, grpc.WithTransportCredentials(credentials.NewTLS(v.tls)))
	}
	if v.token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+v.token)
	}
	conn := dialGRPC(v.t, address, append(options, grpc.WithContextDialer(v.connect))...)
	defer conn.Close()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method, grpc.ForceCodecV2(bareCodec{}))
	if err != nil {
		return err
	}
	_ = stream.SendMsg([]byte{}) // RecvMsg reports the errors of these two
	_ = stream.CloseSend()
	return stream.RecvMsg(new([]byte))
}

// request returns the status of an HTTP request. headers are alternating names and values.
func (v visitor) request(method, address, path string, headers ...string) int {
	v.t.Helper()
	scheme := "http://"
	if v.tls != nil {
		scheme = "https://"
	}
	req, err := http.NewRequestWithContext(v.t.Context(), method, scheme+address+path, nil)
	if err != nil {
		v.t.Fatal(err)
	}
	req.Header.Set(httpauth.TokenHeader, v.token)
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	req.Host = req.Header.Get("Host")
	transport := &http.Transport{
		TLSClientConfig: v.tls, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return v.connect(ctx, address) },
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		v.t.Fatal(err)
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}

// tryAll calls every method of a port. It returns the gRPC services and HTTP paths that let a call
// through, and those that rejected one.
func (v visitor) tryAll(port server.Registration) (responded, rejected []string) {
	note := func(name string, wasRejected bool) {
		if wasRejected {
			rejected = append(rejected, name)
		} else {
			responded = append(responded, name)
		}
	}
	for service, info := range port.Services {
		for _, method := range info.Methods {
			err := v.call(port.Address, "/"+service+"/"+method.Name)
			note(service, shut(err) || status.Code(err) == codes.Unauthenticated) // the peer port gives no reason
		}
	}
	for _, pattern := range slices.Sorted(slices.Values(port.Patterns)) {
		isTimed := strings.HasSuffix(pattern, "/pprof/profile") || strings.HasSuffix(pattern, "/pprof/trace")
		if isTimed && slices.Contains(responded, "/debug/pprof/") {
			continue // it would start, and stop the bubble's clock for good
		}
		methods, path := []string{http.MethodGet, http.MethodPost, http.MethodDelete}, pattern
		if method, rest, ok := strings.Cut(pattern, " "); ok {
			methods, path = []string{method}, rest
		}
		if methods[0] == http.MethodGet {
			methods = append(methods, http.MethodHead)
		}
		path = strings.NewReplacer("{$}", "", "{", "", "}", "").Replace(path)
		for _, method := range methods {
			code := v.request(method, port.Address, path+"?deny_status=403", "X-Api-Key", "a-key")
			note(path, code == http.StatusUnauthorized || code == http.StatusForbidden)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(responded))), rejected
}

// documentedAsOpen returns the table of docs/security.md that says what responds without credentials.
func documentedAsOpen(t *testing.T) map[string][]string {
	page, err := os.ReadFile("../docs/security.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### What responds without credentials")
	section, _, _ = strings.Cut(section, "\n#")
	open := make(map[string][]string)
	for _, row := range regexp.MustCompile("(?m)^\\| `(--\\w+)` \\|(.*)\\|$").FindAllStringSubmatch(section, -1) {
		open[row[1]] = nil
		for _, name := range regexp.MustCompile("`(.+?)`").FindAllStringSubmatch(row[2], -1) {
			open[row[1]] = append(open[row[1]], name[1])
		}
		slices.Sort(open[row[1]])
	}
	return open
}

// startWithAllServices starts a node that has every port and service.
func startWithAllServices(t *testing.T, change func(*server.Config)) map[string]server.Registration {
	node := newNodes(t).start("a", withAdmin, change, func(c *server.Config) {
		c.HTTP, c.Policy, c.EnvoyRateLimit, c.EnvoyAuthz = "127.0.0.1:0", nil, true, true
	})
	return server.Registrations(node.Node)
}

func TestOnlyTheDocumentedMethodsRespondWithoutCredentials(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		tokens := newSecret(t).known
		ports := startWithAllServices(t, func(c *server.Config) { c.Ports.GRPC.TokenFile, c.HTTPTokenFile = tokens, tokens })
		documented := documentedAsOpen(t)
		if got, want := slices.Sorted(maps.Keys(ports)), slices.Sorted(maps.Keys(documented)); !slices.Equal(got, want) {
			t.Errorf("the node has the ports %v, and the manual lists %v", got, want)
		}
		for flag, port := range ports {
			for _, token := range []string{"", "a token that nobody ever gave out"} {
				responded, rejected := visitor{t, otherMachine, credential{token: token}}.tryAll(port)
				if !slices.Equal(responded, documented[flag]) || len(rejected) == 0 {
					t.Errorf("%s, token %q: %v respond, and the manual lists %v. Rejected: %v", flag, token, responded, documented[flag], rejected)
				}
			}
		}

		// The rejections above are for want of credentials, and not for the empty requests.
		withToken := visitor{t, otherMachine, credential{token: oldToken}}
		for _, allowed := range []struct {
			visitor
			port server.Registration
		}{{withToken, ports["--grpc"]}, {withToken, ports["--http"]}, {visitor{t: t, from: "127.0.0.1"}, ports["--admin"]}} {
			if _, rejected := allowed.tryAll(allowed.port); len(rejected) > 0 {
				t.Errorf("a caller that belongs is rejected by %v", rejected)
			}
		}
	})
}

// With certificates on every port, even less responds than the manual's table has.
func TestOnlyHealthChecksRespondWithoutACertificate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca := pkitest.New(t, "ours")
		own := ca.Issue("node.test")
		allowing := func(name string) secure.Port {
			return secure.Port{Cert: own.Cert, Key: own.Key, CA: ca.File, Allow: []string{name}}
		}
		ports := startWithAllServices(t, func(c *server.Config) {
			c.Ports = server.Ports{GRPC: allowing("gateway.test"), HTTP: allowing("gateway.test"), Admin: allowing("operator.test"), Peer: allowing("node.test")}
		})
		documented, unlisted := documentedAsOpen(t), ca.Issue("somebody.test")
		for flag, port := range ports {
			for _, config := range []*tls.Config{ca.Client(nil), ca.Client(&unlisted)} {
				responded, _ := visitor{t, otherMachine, credential{tls: config}}.tryAll(port)
				for _, name := range responded {
					if name == "/metrics" || !slices.Contains(documented[flag], name) {
						t.Errorf("%s: %s responds", flag, name)
					}
				}
			}
		}
	})
}
