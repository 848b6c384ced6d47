package server_test

import (
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testlog"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const membersMethod = adminv1.AdminService_Members_FullMethodName

func TestAnAdminPortWithoutCredentialsServesItsOwnMachine(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const own = "198.51.100.1"
		log := new(testlog.Log)
		at := newNodes(t).start("a", func(c *server.Config) { c.Admin, c.Log = own+":0", log.Logger(slog.LevelWarn) }).AdminAddr()
		if strings.Contains(log.String(), "admin") {
			t.Errorf("the port is safe, but the node warns:\n%s", log)
		}
		for _, from := range []string{"127.0.0.1", "127.0.0.2", "::1", own, "::ffff:" + own} {
			local := visitor{t: t, from: from}
			if err := local.call(at, membersMethod, grpc.WithAuthority("node-1.example.com")); err != nil {
				t.Errorf("a command from %s: %v", from, err)
			}
			if got := local.request(http.MethodGet, at, "/statusz"); got != http.StatusOK {
				t.Errorf("the status page from %s: %d", from, got)
			}
		}

		remote := visitor{t: t, from: otherMachine}
		if err := remote.call(at, membersMethod); status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), "--admin-token-file") {
			t.Errorf("a command from another machine must be told what to do: %v", err)
		}
		if got := remote.request(http.MethodGet, at, "/statusz", "Host", "localhost", "X-Forwarded-For", "127.0.0.1"); got != http.StatusForbidden {
			t.Errorf("another machine that claims to be this one: %d", got)
		}
		expectText(t, log.String(), "cause=other_machine")
		for _, caller := range []visitor{remote, {t: t, from: own}} {
			for _, path := range []string{"/metrics", "/readyz", "/livez"} {
				if got := caller.request(http.MethodGet, at, path, "Host", "sluice.limits.svc:7090"); got != http.StatusOK {
					t.Errorf("%s by the name of a Service, from %s: %d", path, caller.from, got)
				}
			}
		}
	})
}

func TestATokenOpensTheAdminPortToOtherMachinesAndNames(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		at := newNodes(t).start("a", withAdmin, func(c *server.Config) { c.Ports.Admin.TokenFile = newSecret(t).known }).AdminAddr()
		operator := visitor{t, otherMachine, credential{token: oldToken}}
		if err := operator.call(at, membersMethod); err != nil {
			t.Error(err)
		}
		for _, path := range []string{"/statusz", "/metrics"} {
			if got := operator.request(http.MethodGet, at, path, "Host", "sluice.example.com", "Authorization", "Bearer "+oldToken); got != http.StatusOK {
				t.Errorf("%s: %d", path, got)
			}
		}
		if err := (visitor{t: t, from: "127.0.0.1"}).call(at, membersMethod); status.Code(err) != codes.Unauthenticated {
			t.Errorf("this machine needs the token too: %v", err)
		}
	})
}

func TestAWebPageCannotReachTheAdminPortUnderItsOwnName(t *testing.T) {
	hostname, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	inBubble(t, func(t *testing.T) {
		const metrics = "127.0.0.1:7091"
		at := newNodes(t).start("a", func(c *server.Config) { c.Admin, c.Metrics = "node-1.internal:7090", metrics }).AdminAddr()
		browser := visitor{t: t, from: "127.0.0.1"}
		for host, want := range map[string]int{
			"localhost:7090": 200, "LOCALHOST.": 200, "a.localhost:80": 200, "127.0.0.1:17090": 200, "[::1]:7090": 200, "[::1]": 200, hostname + ":7090": 200,
			"page.example:7090": 403, "page.example": 403, "localhost.page.example": 403, "127.0.0.1.page.example": 403, hostname + ".page.example": 403,
		} {
			for _, page := range [][2]string{{at, "/statusz"}, {at, "/debug/pprof/"}, {at, "/metrics"}, {metrics, "/metrics"}} {
				if got := browser.request(http.MethodGet, page[0], page[1], "Host", host); got != want {
					t.Errorf("%v as %s: got %d, want %d", page, host, got, want)
				}
			}
		}
		if got := browser.request(http.MethodGet, at, "/statusz", "Host", "node-1.internal:7090"); got != http.StatusOK {
			t.Errorf("the name in --admin: %d", got)
		}
		if got := browser.request(http.MethodGet, at, "/readyz", "Host", "page.example"); got != http.StatusOK {
			t.Errorf("a probe: %d", got)
		}
	})
}

func TestAnAdminPortWithTLSAcceptsTheNamesOfItsCertificate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca := pkitest.New(t, "ours")
		own := ca.Issue("node.test")
		at := newNodes(t).start("a", withAdmin, func(c *server.Config) { c.Ports.Admin = secure.Port{Cert: own.Cert, Key: own.Key} }).AdminAddr()
		local := visitor{t, "127.0.0.1", credential{tls: ca.Client(nil)}}
		for host, want := range map[string]int{"node.test:7090": 200, "page.example": 403} {
			if got := local.request(http.MethodGet, at, "/statusz", "Host", host); got != want {
				t.Errorf("%s: got %d, want %d", host, got, want)
			}
		}
		if err := (visitor{t, otherMachine, local.credential}).call(at, membersMethod); status.Code(err) != codes.PermissionDenied {
			t.Errorf("TLS alone is no credential: %v", err)
		}
	})
}

func TestAnotherSiteCanOnlyLinkToTheAdminPort(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		at := newNodes(t).start("a", withAdmin).AdminAddr()
		for _, test := range []struct {
			method, path, header, value string
			rejected                    bool
		}{
			{http.MethodGet, "/statusz", "Sec-Fetch-Site", "cross-site", false},
			{http.MethodPost, "/statusz", "Sec-Fetch-Site", "same-origin", false},
			{http.MethodPost, "/statusz", "Origin", "http://" + at, false},
			{http.MethodGet, "/debug/pprof/heap", "Sec-Fetch-Site", "none", false},
			{http.MethodPost, "/statusz", "Sec-Fetch-Site", "cross-site", true},
			{http.MethodPost, "/statusz", "Origin", "http://page.example", true},
			{http.MethodGet, "/debug/pprof/heap", "Sec-Fetch-Site", "cross-site", true},
		} {
			got := visitor{t: t, from: "127.0.0.1"}.request(test.method, at, test.path, test.header, test.value)
			if (got == http.StatusForbidden) != test.rejected {
				t.Errorf("%+v: got %d", test, got)
			}
		}
	})
}

func TestACertificateForCallingIsNoOperators(t *testing.T) {
	for _, test := range []struct {
		callers, operators []string
		name               string
		isOperator         bool
	}{
		{[]string{"edge.corp.test"}, []string{"*.corp.test"}, "edge.corp.test", false},
		{[]string{"edge.corp.test"}, []string{"*.corp.test"}, "ann.corp.test", true},
		{[]string{"*.corp.test"}, []string{"*.corp.test"}, "edge.corp.test", false},
		{[]string{"*.corp.test"}, []string{"ann.corp.test"}, "ann.corp.test", true},
		{[]string{"*.corp.test"}, []string{"ann.corp.test"}, "edge.corp.test", false},
		{nil, []string{"*.ops.test"}, "ann.ops.test", true},
		{nil, []string{"*.ops.test"}, "edge.corp.test", false},
	} {
		inBubble(t, func(t *testing.T) {
			ca := pkitest.New(t, "ours")
			own, shown := ca.Issue("node.test"), ca.Issue(test.name)
			node := newNodes(t).start("a", withAdmin, func(c *server.Config) {
				c.Ports.GRPC = secure.Port{Cert: own.Cert, Key: own.Key, CA: ca.File, Allow: test.callers}
				c.Ports.Admin = secure.Port{Cert: own.Cert, Key: own.Key, CA: ca.File, Allow: test.operators}
			})
			err := visitor{t, otherMachine, credential{tls: ca.Client(&shown)}}.call(node.AdminAddr(), membersMethod)
			if (err == nil) != test.isOperator || err != nil && status.Code(err) != codes.PermissionDenied {
				t.Errorf("%+v: %v", test, err)
			}
		})
	}
}

// With one CA and a wide --peer-allow, a gateway gets through the peer port's handshake.
func TestACertificateForCallingIsNoNodes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca := pkitest.New(t, "ours")
		own, gateway := ca.Issue("node.corp.test"), ca.Issue("edge.corp.test")
		port := secure.Port{Cert: own.Cert, Key: own.Key, CA: ca.File, Allow: []string{"*.corp.test"}}
		ports := startWithAllServices(t, func(c *server.Config) { c.Ports.GRPC, c.Ports.Peer = port, port })
		responded, _ := visitor{t, otherMachine, credential{tls: ca.Client(&gateway)}}.tryAll(ports["--peer"])
		if !slices.Equal(responded, documentedAsOpen(t)["--peer"]) {
			t.Errorf("%v respond", responded)
		}
	})
}

// The node's files don't show that the operators' CA is above the gateways', so it starts.
func TestAGatewayCannotLinkItsCAToTheOperators(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		root := pkitest.New(t, "root")
		between := root.Authority("between")
		gateways := between.Authority("gateways")
		own, gateway, operator := root.Issue("node.test"), gateways.Issue("edge.test"), root.Issue("ann.test")
		chain := pkitest.Pair{Cert: gateway.Cert + ".chain", Key: gateway.Key}
		pkitest.Copy(t, chain.Cert, gateway.Cert, gateways.File, between.File)
		node := newNodes(t).start("a", withAdmin, func(c *server.Config) {
			c.Ports.GRPC = secure.Port{Cert: own.Cert, Key: own.Key, CA: gateways.File}
			c.Ports.Admin = secure.Port{Cert: own.Cert, Key: own.Key, CA: root.File}
		})
		for pair, want := range map[*pkitest.Pair]codes.Code{&chain: codes.PermissionDenied, &operator: codes.OK} {
			if err := (visitor{t, otherMachine, credential{tls: root.Client(pair)}}).call(node.AdminAddr(), membersMethod); status.Code(err) != want {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}

func TestOneAllowListCoversBothClientPorts(t *testing.T) {
	listed, other := []string{"listed.test"}, []string{"other.test"}
	for _, test := range []struct {
		grpc, http         []string
		overGRPC, overHTTP bool // whether other.test gets in
	}{
		{listed, nil, false, false}, {nil, listed, false, false}, {listed, other, false, true}, {other, nil, true, true}, {nil, nil, true, true},
	} {
		inBubble(t, func(t *testing.T) {
			ca := pkitest.New(t, "ours")
			own, shown := ca.Issue("node.test"), ca.Issue(other...)
			node := newNodes(t).start("a", func(c *server.Config) {
				c.HTTP = "127.0.0.1:0"
				c.Ports.GRPC = secure.Port{Cert: own.Cert, Key: own.Key, CA: ca.File, Allow: test.grpc}
				c.Ports.HTTP = secure.Port{Cert: own.Cert, Key: own.Key, CA: ca.File, Allow: test.http}
			})
			caller := visitor{t, otherMachine, credential{tls: ca.Client(&shown)}}
			overGRPC := !shut(caller.call(node.Addr(), sluicev1.RateLimiterService_Check_FullMethodName))
			overHTTP := caller.request(http.MethodGet, node.HTTPAddr(), "/v1/openapi.yaml") == http.StatusOK
			if overGRPC != test.overGRPC || overHTTP != test.overHTTP {
				t.Errorf("%+v: got %v over gRPC and %v over HTTP", test, overGRPC, overHTTP)
			}
		})
	}
}
