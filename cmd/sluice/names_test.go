package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cmd/sluice/internal/admincmd"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

var customers = `
tiers:
  small: {windows: [{limit: 3, per: 1d}], concurrent: 2}
  large: {windows: [{limit: 10, per: 1d}], concurrent: 2}
default_tier: large
organizations: {acme: {tier: large, name: Acme Holding}}
keys:
  - {sha256: ` + policy.HashKey("sk_mueller") + `, name: Müller & Söhne, tier: small}
  - {sha256: ` + policy.HashKey("sk_quiet") + `, name: 4711, tier: small, organization: acme}
  - {sha256: ` + policy.HashKey("sk_twin_1") + `, name: Twins}
  - {sha256: ` + policy.HashKey("sk_twin_2") + `, name: Twins}
  - {sha256: ` + policy.HashKey("sk_idle") + `, name: Idle}
`

// twoNodes is a cluster with the policy customers. Calls go to one node, and operators ask the other.
type twoNodes struct {
	*testing.T
	addr, admin, policy string
	calledAdmin         string // for operators, of the node at addr
	log                 *testlog.Log
}

func startTwoNodes(t *testing.T) *twoNodes { return startTwoNodesWith(t, customers) }

func startTwoNodesWith(t *testing.T, policyText string) *twoNodes {
	c := &twoNodes{T: t, policy: filepath.Join(t.TempDir(), "policy.yaml"), log: new(testlog.Log)}
	if err := os.WriteFile(c.policy, []byte(policyText), 0o600); err != nil {
		t.Fatal(err)
	}
	var seeds []string
	for _, name := range []string{"a", "b"} {
		n, err := server.Start(server.Config{
			GRPC: "127.0.0.1:0", Admin: "127.0.0.1:0", PolicyFile: c.policy, Secret: []byte("the secret of " + t.Name()), MaxKeys: 10_000,
			Log: c.log.Logger(slog.LevelInfo), Cluster: &cluster.Config{Name: name, Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0", Join: seeds, Label: t.Name()},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			ctx, cancel := context.WithCancel(context.Background())
			cancel()
			_ = n.Shutdown(ctx) // hands nothing over, and returns the error of ctx
		})
		if c.admin = n.AdminAddr(); name == "a" {
			c.addr, c.calledAdmin, seeds = n.Addr(), n.AdminAddr(), []string{n.Cluster().GossipAddr()}
		}
	}
	testwait.NoError(t, "both nodes are healthy", func() error {
		if code, out, stderr := command(t, "", "status", "--admin", c.admin, "--members", "2"); code != 0 {
			return errors.New(out + stderr)
		}
		return nil
	})
	return c
}

// commandAtAddr runs a command for gateways, whose calls all go to the node at addr. Its client could
// otherwise learn the topology before its first call, and then choose the other node.
func (c *twoNodes) commandAtAddr(args []string) (code int, stdout, stderr string) {
	withoutTopology := grpc.WithChainStreamInterceptor(func(
		ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, next grpc.Streamer, options ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		if method == sluicev1.TopologyService_Watch_FullMethodName {
			return nil, status.Error(codes.Unimplemented, "no topology")
		}
		return next(ctx, desc, conn, method, options...)
	})
	ctx := cli.WithDialOptions(c.Context(), withoutTopology)
	return clitest.Run(ctx, newRoot(), "", append(args, "--addr", c.addr))
}

// call runs a command for gateways so many times. It may be denied.
func (c *twoNodes) call(times int, args ...string) {
	c.Helper()
	for range times {
		if code, _, stderr := c.commandAtAddr(args); code > 1 {
			c.Fatalf("%v: %s", args, stderr)
		}
	}
}

// says runs a command for operators, and requires its exit code and that its output matches pattern and has no API key.
func (c *twoNodes) says(code int, pattern string, args ...string) string {
	c.Helper()
	got, stdout, stderr := command(c.T, "", append(args, "--admin", c.admin)...)
	out := stdout + stderr
	if got != code || !regexp.MustCompile(pattern).MatchString(out) || regexp.MustCompile(`\bsk_`).MatchString(out) {
		c.Errorf("%v: exit code %d, want %d and %s in\n%s", args, got, code, pattern, out)
	}
	return out
}

func (c *twoNodes) identityOf(key string) string {
	c.Helper()
	_, rest, _ := strings.Cut(c.says(0, `\nidentity `, "inspect", "--key", key), "\nidentity ")
	return strings.Fields(rest)[0]
}

func TestCustomersByName(t *testing.T) {
	t.Setenv("SLUICE_NAME", "Idle") // the node's, where commands run beside one
	c := startTwoNodes(t)
	c.call(5, "check", "--key", "sk_mueller")
	c.call(2, "check", "--key", "sk_quiet")
	c.call(6, "check", "--key", "sk_unlisted")
	c.call(1, "check", "--key", "sk_twin_1", "--organization", "acme")
	c.call(1, "acquire", "--key", "sk_twin_2", "--run", "report", "--ttl", "10m")
	sha := func(key string) string { return policy.HashKey(key)[:12] }

	clitest.Fits(t, c.says(0, `\nMüller & Söhne +\w{12} +`+sha("sk_mueller")+` +small +2 `, "top"))
	c.says(0, `requests\n- .* 6\nMüller & Söhne .* 5\nAcme Holding \(organization\) .* 3\n4711 .* 2\n`, "top", "--by", "requests")
	c.says(0, ` window\nMüller & Söhne .* 3 \(100 %\) +3 per 1d\n4711 .* 2 \(66 %\) +3 per 1d\n- .* 6 \(60 %\) +10 per 1d\n`, "top", "--by", "used")
	c.says(0, `Acme Holding \(organization\) .* 3 \(30 %\)`, "top", "--by", "used")
	c.says(0, `"report" +- +Twins +\w{12} `, "leases")
	c.says(0, `"name": "Twins"`, "leases", "-o", "json")
	var top admincmd.LimitedJSON
	if err := json.Unmarshal([]byte(c.says(0, `"name": "4711"`, "top", "--by", "requests", "-o", "json")), &top); err != nil {
		t.Fatal(err)
	}
	unlisted, quiet := top.Keys[0].Identity, top.Keys[3].Identity

	for _, by := range [][]string{{"--name", " 4711"}, {"--hash", sha("sk_quiet")}, {"--hash", quiet[:8]}, {"--key", "sk_quiet"}} {
		c.says(0, `(?s)\n\nname +4711\nidentity +`+quiet+`.*tier +small\n.*3 per 1d +2 +1 `, append([]string{"inspect"}, by...)...)
	}
	c.says(0, `(?s)\n\nidentity +`+unlisted+`.*10 per 1d +6 `, "inspect", "--hash", unlisted[:12])
	c.says(0, `(?s)\n\nname +Acme Holding \(organization\)\n.*10 per 1d +3 `, "inspect", "--name", "Acme Holding")

	c.says(2, `--name: has 2 matches.*\n(  hash \w{16} \(Twins\), tier large\n){2}$`, "reset", "--name", "Twins")
	c.says(2, `closest match is hash `+sha("sk_mueller")+`\w{4} \(Müller & Söhne\)`, "reset", "--name", "Mueller & Soehne")
	c.says(2, `--name: no key or organization`, "reset", "--name", "sk_mueller")
	c.says(2, `--hash: must be 8 to 64 hex digits`, "reset", "--hash", "sk_mueller")
	c.says(2, `--organization: no such organization`, "reset", "--organization", "sk_mueller")
	c.says(2, `\(Idle\), but the key.s counts can.t be found`, "reset", "--name", "Idle")
	c.says(2, `--key: is missing`, "reset")
	t.Setenv("SLUICE_KEY", "sk_quiet") // the command line comes first
	c.says(0, `^reset: usage cleared, for Müller & Söhne\n$`, "reset", "--name", "Müller & Söhne")
	c.says(0, ` window\n4711 .* 2 \(66 %\)`, "top", "--by", "used")

	for _, line := range []string{`msg=denied .* name="Müller & Söhne"`, `reset a key.* name="Müller & Söhne"`} {
		if !regexp.MustCompile(line).MatchString(c.log.String()) {
			t.Errorf("the log lacks %s:\n%s", line, c.log)
		}
	}
	if _, out, _ := command(t, "", "policy", "check", c.policy, "--key", "sk_quiet"); !strings.HasPrefix(out, "name    4711\n") || !strings.Contains(out, "acme (Acme Holding)") {
		t.Errorf("policy check: %s", out)
	}
	if page := c.page(""); !regexp.MustCompile(`(?s)id="decisions".*id="limited".*Müller &amp; Söhne.*id="partitions"`).MatchString(page) {
		t.Errorf("the page lacks the name, or has the ring first:\n%s", page)
	}
}

func TestNamesAndHashesInTheWrongPlace(t *testing.T) {
	t.Parallel()
	c := startTwoNodes(t)
	c.call(2, "check", "--key", "sk_mueller")
	identity := c.identityOf("sk_mueller")
	for text, flag := range map[string]string{
		"Müller & Söhne": "--name", "Mu\u0308ller & So\u0308hne": "--name", identity[:12]: "--hash", policy.HashKey("sk_mueller")[:12]: "--hash",
	} {
		for _, command := range []string{"inspect", "reset"} {
			c.says(2, `^sluice: --key: is not a known key, but it matches [a-z ]+\. Use `+flag+` instead\n$`, command, "--key", text)
		}
		c.says(0, `(?s)\n\nname +Müller & Söhne\n.*3 per 1d +2 `, "inspect", flag, text)
		if page := c.page(text); !strings.Contains(page, "<dt>Identity</dt><dd><code>"+identity) {
			t.Errorf("the form does not find %s:\n%s", text, page)
		}
	}
	c.says(0, `no usage to clear`, "reset", "--key", "0123456789abcdef") // an API key may look like a hash
	c.call(1, "check", "--key", "Idle")
	c.says(0, `10 per 1d +1 `, "inspect", "--key", "Idle") // or like a name
	c.says(2, `has this name\n$`, "inspect", "--name", "Nobody")
}

// A key with a scope is another key, which the policy does not list.
func TestAScopedKeyIsFoundByItsText(t *testing.T) {
	t.Parallel()
	c := startTwoNodes(t)
	c.call(4, "check", "--key", "sk_mueller/search", "--tier", "small")
	identity := c.identityOf("sk_mueller/search")
	c.says(0, `\n`+identity+` +- +small `, "top")
	c.says(0, `(?s)tier +small\n.*3 per 1d +3 +0 `, "inspect", "--hash", identity)

	c.says(0, `(?s)tier +small\n.*3 per 1d +3 +0 `, "inspect", "--key", "sk_mueller/search")
	c.says(0, `(?s)tier +large\n.*10 per 1d +3 +7 `, "inspect", "--key", "sk_mueller/search", "--tier", "large")
	c.says(0, `tier +large \(assumed`, "inspect", "--key", "sk_unused")
	for key, want := range map[string]string{"sk_mueller/search": "<dd>small</dd>", "sk_unused": "<dd>large <small>This tier is assumed"} {
		if page := c.page(key); !strings.Contains(page, want) {
			t.Errorf("the page lacks %s:\n%s", want, page)
		}
	}
}

// page returns the page of a node, with the answer to its form unless key is "".
func (c *twoNodes) page(key string) string {
	method := http.MethodGet
	if key != "" {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(c.Context(), method, "http://"+c.admin+"/statusz", strings.NewReader("key="+url.QueryEscape(key)))
	if err != nil {
		c.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		c.Fatal(err)
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		c.Fatal(err)
	}
	return string(page)
}

func TestAnImportedOrganizationThatThePolicyLacks(t *testing.T) {
	t.Parallel()
	c := startTwoNodesWith(t, "tiers: {pro: {windows: [{limit: 1000, per: calendar_month}]}}")
	c.says(2, `no such organization`, "inspect", "--organization", "org_17")
	c.says(0, `420`, "usage", "set", "--organization", "org_17", "--used", "420", "--tier", "pro", "--renews-on", "17")
	c.says(0, `(?s)^Not known.*no\s+request\s+counts\s+for\s+it.*warming up.*\b420 +580\b`, "inspect", "--organization", "org_17", "--tier", "pro")
	c.says(0, `accepted the counts of all 101 partitions`, "usage", "accept")
	c.says(0, `(?s)exactness +exact\n.*\b420\b`, "inspect", "--organization", "org_17")
	c.says(0, `usage cleared`, "reset", "--organization", "org_17")
	c.says(2, `no such organization`, "reset", "--organization", "org_18")
}
