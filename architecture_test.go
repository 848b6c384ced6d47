// Package sluice holds no code: only the test that keeps the house's packages apart.
package sluice

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	module   = "github.com/overten/sluice/"
	commands = "cmd/sluice/internal/"
)

// rules say which of our packages may import which, and who may import what from others.
// Dependencies point one way: cmd → server → limiter, client → proto and the contract.
var rules = []struct {
	from   string // the folder that the rule is for, with all below it
	except string // but not these, separated by spaces
	banned string // an import, with all below it
	why    string
}{
	{"limiter", "customer/policy", module, "the engine and the contract import nothing of ours"},
	{"customer/policy", "", module + "limiter/contract", "policies know nothing of HTTP"},
	{"customer/policy", "", module + "server", "dependencies point one way: server imports policy"},
	{"limiter/contract", "", "google.golang.org/", "the contract is standard library only"},
	{"limiter/contract", "", "github.com/", "the contract is standard library only"},
	{"limiter/contract", "", "go.yaml.in/", "the contract is standard library only"},
	{"proto/sluice", "", module, "generated code knows only itself"},
	{"internal", "client/admit", module + "client", "what client, server and commands share imports none of them"},
	{"client/admit", "", module + "client/httplimit", "the middleware and the gateway are built on it"},
	{"server", "", module + "client/admit", "it is built on the gateways' client"},
	{"internal", "", module + "server", "what client, server and commands share imports none of them"},
	{"internal", "", module + "cmd", "what client, server and commands share imports none of them"},
	{"internal", "", module + "cluster", "what client, server and commands share imports none of them"},
	{"internal", "", module + "proto", "what client, server and commands share imports none of them"},
	{"customer/account", "", "net", "its functions are pure"},
	{"customer/account", "", "log", "its functions are pure"},
	{"customer/account", "", "sync", "its functions are pure"},
	{"internal", "proto/rpcerror client/admit customer/account", module + "limiter", "what client, server and commands share imports none of them"},
	{"client", "", module + "server", "a gateway that imports the client gets no server"},
	{"client", "", module + "customer/policy", "a gateway that imports the client gets no YAML"},
	{"client", "", module + "cmd", "dependencies point one way: cmd imports client"},
	{"client", "", "github.com/spf13/", "a library has no command line"},
	{"cluster", "", module + "server", "dependencies point one way: server imports cluster"},
	{"cluster", "", module + "client", "a node asks no node through the gateways' client"},
	{"cluster", "", module + "cmd", "dependencies point one way: cmd imports cluster"},
	{"cluster", "", module + "customer/policy", "nodes agree on tiers by name, and know no files"},
	{"cluster", "cluster/peer", module + "proto", "one package speaks the peer proto"},
	{"cluster/ownership", "", "google.golang.org/", "the machine knows no network"},
	{"cluster/ownership", "", module + "cluster/peer", "the machine knows no network"},
	{"cluster/ownership", "", module + "cluster/gossip", "the machine knows no network"},
	{"cluster/ownership", "", "log", "the machine knows no log"},
	{"cluster/ownership", "", "sync", "the machine knows no goroutine"},
	{"cluster/ownership", "", "context", "the machine knows no goroutine"},
	{"cluster/internal/sickness", "", "net", "the detector knows no network"},
	{"cluster/internal/sickness", "", "log", "the detector knows no log"},
	{"cluster/internal/sickness", "", "sync", "the detector knows no goroutine"},
	{"", "cluster/internal/ring", "github.com/buraksezer/consistent", "one package knows how the ring is made"},
	{"", "cluster/gossip", "github.com/hashicorp/memberlist", "one package knows how members are found"},
	{"", "server/metrics gateway/metrics customer/policymetrics internal/exporter", "github.com/prometheus/", "only these packages export metrics"},
	{"internal/secure", "", module + "cluster", "it knows files, certificates and tokens, and not what they protect"},
	{"internal/secure", "", module + "proto", "it knows files, certificates and tokens, and not what they protect"},
	{"customer/lookup", "", module + "cluster", "nodes and the gateway share it, so it knows no cluster"},
	{"customer/lookup", "", module + "proto", "nodes and the gateway share it, so it knows no port"},
	{"customer/lookup", "", module + "server/internal/decide", "nodes and the gateway share it, so it knows no port"},
	{"internal/web/httpbody", "", module, "it knows HTTP, and nothing of what is asked"},
	{"internal/process/slack", "", module, "it knows the system, and nothing of what runs on it"},
	{"", "", module + "internal/testkit/pkitest", "certificates of tests are for tests"},
	{"", "", module + "internal/testkit/racetest", "it is for tests"},
	{"", "", module + "customer/lookup/lookuptest", "it is for tests"},
	{"", "", module + "server/internal/admission/admissiontest", "it is for tests"},
	{"", "", module + "internal/testkit/shorttest", "it is for tests"},
	{"", "", module + "internal/testkit/testlog", "it is for tests"},
	{"", "", module + "internal/testkit/testrand", "it is for tests"},
	{"", "internal/testkit/testlog cluster/gossip/gossiptest " + commands + "clitest", module + "internal/testkit/testwait", "it is for tests"},
	{"", "cluster/gossip/gossiptest " + commands + "clitest", module + "internal/testkit/memnet", "it is for tests"},
	{"", "cluster/gossip/gossiptest", module + "cluster/gossip/gossiptest", "what looks for leaks is for tests"},
	{"", "", module + commands + "clitest", "it is for tests"},
	{commands + "cli", "", module + "cmd", "what the commands share knows none of them"},
	{commands, "", module + commands + "servecmd", "what groups of commands share belongs in package cli"},
	{commands, "", module + commands + "admincmd", "what groups of commands share belongs in package cli"},
	{commands, "", module + commands + "callcmd", "what groups of commands share belongs in package cli"},
	{commands, "", module + commands + "restorecmd", "what groups of commands share belongs in package cli"},
	{commands, commands + "servecmd", module + commands + "policycmd", "what groups of commands share belongs in package cli"},
	{"server", "", module + "client", "a node asks no node through the gateways' client"},
	{"server", "", module + "cmd", "dependencies point one way: cmd imports server"},
	{"server", "", "github.com/spf13/", "only the command knows its flags"},
	{"server/admin", "", module + "proto/sluice/v1", "faces for gateways alone speak the public proto"},
	{"server/metrics", "", module + "proto/sluice/v1", "faces for gateways alone speak the public proto"},
	{"server/internal/decide", "", module + "server/trace", "package decide has an interface of its own for the tracer"},
	{"server/internal/decide", "", "net", "it knows no port"},
	{"server/internal/port/httpauth", "", module + "server/internal/port/rpc", "ports do not know each other"},
	{"server/internal/port/envoy", "", module + "server/internal/port/rpc", "ports do not know each other"},
	{"server/internal/port/rpc", "", module + "cluster/peer", "a port translates, and package decide asks the cluster"},
	{"server/internal/port/httpauth", "", module + "cluster", "a port translates, and package decide asks the cluster"},
	{"server/internal/port/envoy", "", module + "cluster", "a port translates, and package decide asks the cluster"},
	{"", "server/trace", "go.opentelemetry.io/", "one package exports traces"},
	{"", "server/internal/port/envoy", "github.com/envoyproxy/", "one package speaks Envoy's protocols"},
	{"", "server/internal/port/answer", "github.com/dunglas/httpsfv", "one package writes structured fields"},
}

func TestDependenciesPointOneWay(t *testing.T) {
	checked := 0
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (path == "bench" || path == filepath.Join("deploy", "check") || d.Name() == "testdata" || strings.HasPrefix(d.Name(), ".") && path != ".") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		checked++
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		for _, spec := range file.Imports {
			imported, _ := strconv.Unquote(spec.Path.Value)
			for _, r := range rules {
				in := func(folder string) bool { return within(filepath.ToSlash(path), folder) }
				if in(r.from) && !slices.ContainsFunc(strings.Fields(r.except), in) && within(imported, r.banned) {
					t.Errorf("%s imports %s: %s", path, imported, r.why)
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if checked < 30 {
		t.Errorf("only %d files were checked", checked)
	}
}

// The image is built from the folders that .dockerignore lets through.
func TestImageHasEveryPackage(t *testing.T) {
	ignore, err := os.ReadFile(".dockerignore")
	if err != nil {
		t.Fatal(err)
	}
	deps, err := exec.Command("go", "list", "-deps", "./cmd/sluice").Output()
	if err != nil {
		t.Fatal(err)
	}
	copied := strings.Split(string(ignore), "\n")
	for dep := range strings.FieldsSeq(string(deps)) {
		if path, ours := strings.CutPrefix(dep, module); ours {
			folder, _, _ := strings.Cut(path, "/")
			if !slices.Contains(copied, "!"+folder) {
				t.Errorf("%s is not copied into the build of the image: add !%s", dep, folder)
			}
		}
	}
}

// within reports whether path is folder or below it. Everything is below "".
func within(path, folder string) bool {
	if folder == "" {
		return true
	}
	folder = strings.TrimSuffix(folder, "/")
	return path == folder || strings.HasPrefix(path, folder+"/")
}

var filesOfRow = regexp.MustCompile("`([\\w/]+\\.go)`")

// CONTRIBUTING.md leads through the code by file. A name without a folder is in that of the name before it.
func TestContributingNamesFilesThatExist(t *testing.T) {
	text, err := os.ReadFile("CONTRIBUTING.md")
	if err != nil {
		t.Fatal(err)
	}
	_, lives, _ := strings.Cut(string(text), "\n## Code tour: the window, the lease and the ring\n")
	lives, _, _ = strings.Cut(lives, "\n## Coding rules\n")
	names := filesOfRow.FindAllStringSubmatch(lives, -1)
	if len(names) < 20 {
		t.Errorf("it names only %d files", len(names))
	}
	folder := ""
	for _, name := range names {
		file := filepath.FromSlash(name[1])
		if dir := filepath.Dir(file); dir != "." {
			folder = dir
		}
		if _, err := os.Stat(filepath.Join(folder, filepath.Base(file))); err != nil {
			t.Errorf("%s is not there: %v", name[1], err)
		}
	}
}
