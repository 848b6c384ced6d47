// Package sluice has no code, only the tests that enforce the repository's layout.
package sluice

import (
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// layers lists the top-level folders from the top down. A folder may import only those in later
// rows, so two folders in one row don't import each other.
//
// The rules in this file don't apply to _test.go files, which may start a real node through a
// higher layer's public package.
var layers = [][]string{
	{"cmd"},
	{"server", "gateway"},
	{"customer"},
	{"cluster", "client"},
	{"proto"},
	{"limiter"},
	{"internal"},
}

// outside lists the other top-level folders. They may import any layer, and no layer imports them.
var outside = []string{"bench", "clients", "deploy", "docs", "make"}

const maxInternalFolders = 12

// libraries says which packages may import a library, so that it stays easy to replace.
var libraries = map[string]string{
	"github.com/buraksezer/consistent": "cluster/internal/ring",
	"github.com/dunglas/httpsfv":       "server/internal/port/answer",
	"github.com/envoyproxy":            "server/internal/port/envoy server/envoyrules",
	"github.com/hashicorp/memberlist":  "cluster/gossip",
	"github.com/prometheus":            "server/metrics gateway/metrics customer/policymetrics internal/exporter",
	"github.com/spf13":                 "cmd",
	"go.opentelemetry.io":              "server/trace",
}

const (
	commands = "cmd/sluice/internal/"
	ports    = "server/internal/port/"
)

// bans are the imports that the layers allow, but that we don't want. Each field lists folders, and
// includes what is below them. An import of ours begins with "./".
var bans = []struct{ from, except, imports, why string }{
	{commands + "cli", "", "./cmd", "what the commands share knows none of them"},
	{commands, "", "./" + commands + "servecmd ./" + commands + "admincmd ./" + commands + "callcmd ./" + commands + "restorecmd",
		"what groups of commands share belongs in package cli"},
	{commands, commands + "servecmd", "./" + commands + "policycmd", "what groups of commands share belongs in package cli"},
	{"server", "", "./client", "nodes call each other through package cluster"},
	{"server/admin server/internal/statusz server/metrics", "", "./proto/sluice/v1", "only the ports for gateways speak the public API"},
	{"server/internal/decide", "", "net", "it knows no port"},
	{"server/internal/decide", "", "./server/trace", "it has its own interface for the tracer"},
	{ports + "httpauth " + ports + "envoy", "", "./" + ports + "rpc", "ports don't know each other"},
	{ports + "httpauth " + ports + "envoy", "", "./cluster", "a port translates, and package decide calls the cluster"},
	{ports + "rpc", "", "./cluster/peer", "a port translates, and package decide calls the cluster"},
	{"customer", "", "./cluster ./client ./proto", "nodes and the gateway share it, so it knows neither's protocols"},
	{"customer/policy", "", "./limiter/contract", "policies know nothing of HTTP"},
	{"cluster", "cluster/peer", "./proto", "one package speaks the protocol between nodes"},
	{"limiter/contract", "", "./ github.com golang.org google.golang.org go.yaml.in", "it uses only the standard library"},
}

// pure lists the packages that get the time as an argument and start no goroutines, so that the same
// calls always have the same results. Each has further imports that it must not have.
var pure = map[string]string{
	"limiter":                   "./ net log os context math/rand crypto/rand google.golang.org",
	"cluster/ownership":         "./cluster/peer ./cluster/gossip net log os sync context google.golang.org",
	"cluster/internal/sickness": "net log os sync",
	"internal/web/httpvalue":    "log os sync context",
	"customer/account":          "net log os sync",
}

// routePackage turns a request into limits, for the gateway and for the commands that explain it.
const routePackage = "gateway/route"

// rules each return the violations in a tree.
var rules = map[string]func(tree) []string{
	"layers":       checkLayers,
	"internal":     checkInternal,
	"commands":     checkCommands,
	"test support": checkTestSupport,
	"libraries":    checkLibraries,
	"bans":         checkBans,
	"purity":       checkPurity,
	"route":        checkRoute,
}

func TestArchitecture(t *testing.T) {
	code := readTree(t, os.DirFS("."))
	for name, rule := range rules {
		for _, violation := range rule(code) {
			t.Errorf("%s: %s", name, violation)
		}
	}
}

// A rule for a folder that has moved would never fail.
func TestRulesNameFoldersThatExist(t *testing.T) {
	lists := slices.Concat(slices.Concat(layers...), outside, []string{routePackage},
		slices.Collect(maps.Values(libraries)), slices.Collect(maps.Keys(pure)))
	imports := slices.Collect(maps.Values(pure))
	for _, ban := range bans {
		lists, imports = append(lists, ban.from, ban.except), append(imports, ban.imports)
	}
	ours := slices.DeleteFunc(strings.Fields(strings.Join(imports, " ")), func(name string) bool { return !within(name, "./") })
	for _, folder := range append(strings.Fields(strings.Join(lists, " ")), ours...) {
		if _, err := os.Stat(folder); err != nil {
			t.Error(err)
		}
	}
}

// rank returns the row in layers of a path's top-level folder, or -1.
func rank(name string) int {
	return slices.IndexFunc(layers, func(row []string) bool { return slices.Contains(row, top(name)) })
}

func checkLayers(code tree) (violations []string) {
	for _, f := range code {
		if rank(f.path) < 0 && !slices.Contains(outside, top(f.path)) {
			violations = append(violations, f.path+" is in no layer")
		}
	}
	return append(violations, code.forbid("a layer imports only lower ones", func(f file, imported string) bool {
		dir, ours := strings.CutPrefix(imported, "./")
		return ours && top(dir) != top(f.path) && rank(dir) <= rank(f.path)
	})...)
}

func checkInternal(code tree) (violations []string) {
	folders := make(map[string]bool)
	for _, dir := range code.packages() {
		below, ok := strings.CutPrefix(dir, "internal/")
		if !ok {
			continue
		}
		folders[top(below)] = true
		if users := code.usersOf(dir); len(users) < 2 && !within(dir, "internal/testkit") {
			violations = append(violations, fmt.Sprintf("%s is needed only by %v: move it into that layer's own internal", dir, users))
		}
	}
	if len(folders) > maxInternalFolders {
		violations = append(violations, fmt.Sprintf("internal has %d folders: group them by subject", len(folders)))
	}
	return violations
}

func checkCommands(code tree) (violations []string) {
	for _, f := range code {
		isCommand := path.Dir(f.dir()) == "cmd" && f.packageName == "main"
		if top(f.path) == "cmd" && !isCommand && !within(f.path, commands) {
			violations = append(violations, f.path+" is neither a command nor in "+commands)
		}
	}
	return violations
}

// isTestSupport reports whether a package is only for tests. testhook isn't, because the program
// reads the settings that tests give it there.
func isTestSupport(dir string) bool {
	return strings.HasSuffix(dir, "test") || dir == "client/internal/fakelimiter" ||
		within(dir, "internal/testkit") && dir != "internal/testkit/testhook"
}

func checkTestSupport(code tree) []string {
	return code.forbid("it is for tests", func(f file, imported string) bool {
		dir, ours := strings.CutPrefix(imported, "./")
		return !isTestSupport(f.dir()) && (ours && isTestSupport(dir) || within(imported, "testing"))
	})
}

func checkLibraries(code tree) (violations []string) {
	for library, users := range libraries {
		violations = append(violations, code.forbid("only "+users+" may", func(f file, imported string) bool {
			return within(imported, library) && !within(f.path, users)
		})...)
	}
	return violations
}

func checkBans(code tree) (violations []string) {
	for _, ban := range bans {
		violations = append(violations, code.forbid(ban.why, func(f file, imported string) bool {
			return within(f.path, ban.from) && !within(f.path, ban.except) && within(imported, ban.imports)
		})...)
	}
	return violations
}

var impureNames = strings.Fields(goStatement + " time.Now time.Since time.Until time.Sleep time.After time.AfterFunc " +
	"time.NewTimer time.NewTicker time.Tick")

func checkPurity(code tree) (violations []string) {
	for _, f := range code {
		if _, ok := pure[f.dir()]; ok || within(f.path, routePackage) {
			violations = append(violations, f.forbidNames("the package is pure", impureNames)...)
		}
	}
	return append(violations, code.forbid("the package is pure", func(f file, imported string) bool {
		return within(imported, pure[f.dir()])
	})...)
}

// What shows that a package does I/O. Types such as http.Header and net.IP don't.
var (
	ioImports = "log os/exec crypto/tls google.golang.org/grpc"
	ioNames   = strings.Fields("net.Conn net.Dial net.Dialer net.DialTimeout net.Listen net.ListenConfig net.Listener net.LookupHost " +
		"net.LookupIP net.Resolver net.DefaultResolver http.Client http.DefaultClient http.Get http.Post http.Server http.Transport " +
		"os.Create os.File os.Open os.OpenFile os.ReadDir os.ReadFile os.Stat os.WriteFile")
)

// checkRoute follows the imports of routePackage through all our packages. It allows only textfile
// to do I/O, because the package that has the types of a plan also loads the policy file.
func checkRoute(code tree) (violations []string) {
	const why = routePackage + " depends on it, and must work without a client or I/O"
	needed := code.dependenciesOf(routePackage)
	delete(needed, "internal/configfile/textfile")
	for _, f := range code {
		if needed[f.dir()] {
			violations = append(violations, f.forbidNames(why, ioNames)...)
		}
	}
	return append(violations, code.forbid(why, func(f file, imported string) bool {
		return needed[f.dir()] && (imported == "./client" || within(imported, ioImports))
	})...)
}
