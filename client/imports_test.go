package client_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

const module = "github.com/overten/sluice/"

// may are the packages outside the standard library, by prefix, that a gateway takes in with the client.
var may = []string{
	module + "client",
	module + "proto/sluice/v1",
	module + "limiter/contract",
	module + "internal/socket/address",
	module + "client/admit",
	module + "client/admit/failopen",
	module + "client/internal/counted",
	module + "internal/web/httptext",
	module + "internal/web/httpvalue", // the middleware reads keys as the gateway does
	module + "limiter/keyname",
	module + "client/admit/modelapi",
	module + "proto/rpcerror",
	module + "internal/logging/throttle",
	module + "internal/socket/tlsprobe",
	"google.golang.org/grpc",
	"google.golang.org/protobuf",
	"google.golang.org/genproto/googleapis/rpc",
	"github.com/dchest/siphash", // a key's partition
	"golang.org/x/net",          // these three are what grpc itself needs
	"golang.org/x/sys",
	"golang.org/x/text",
}

// never are packages, by prefix, that must not come in, and why.
var never = []struct{ path, reason string }{
	{module + "customer/policy", "a gateway gets decisions; only nodes read the policy file"},
	{module + "server", "a program that asks a node must not have to build one"},
	{module + "cluster", "membership and handoff are the nodes' business"},
	{module + "cmd", "a library does not import a program"},
	{module + "proto/sluice/admin", "operators' calls are not a gateway's"},
	{module + "proto/sluice/peer", "only nodes speak to nodes"},
	{module + "client/internal/fakelimiter", "it is for tests"},
	{"testing", "flags of the test runner would show up in every gateway"},
	{"github.com/spf13/cobra", "command lines belong to cmd"},
	{"go.yaml.in/yaml", "the client reads no file"},
	{"github.com/prometheus", "metrics are the gateway's choice"},
	{"go.opentelemetry.io", "tracing comes in through dial options"},
	{"github.com/hashicorp", "membership libraries are for nodes"},
	{"google.golang.org/grpc/reflection", "it is for servers"},
	{"google.golang.org/grpc/test", "it is for tests"},
}

func TestImportsAreLight(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", module+"client", module+"client/httplimit").CombinedOutput()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	deps := strings.Fields(string(out))
	if len(deps) < 50 {
		t.Fatalf("go list names %d packages only: %s", len(deps), out)
	}
	for _, dep := range deps {
		if dep == module+"limiter" {
			t.Errorf("imports %s: the engine is for nodes, and brings its identities and tables", dep)
		}
		for _, ban := range never {
			if within(dep, ban.path) {
				t.Errorf("imports %s: %s", dep, ban.reason)
			}
		}
		if !standard(dep) && !mayImport(dep) {
			t.Errorf("imports %s: every gateway that imports the client would pay for it", dep)
		}
	}
}

func mayImport(pkg string) bool {
	for _, path := range may {
		if within(pkg, path) {
			return true
		}
	}
	return false
}

// within reports whether pkg is path or below it.
func within(pkg, path string) bool {
	return pkg == path || strings.HasPrefix(pkg, path+"/")
}

// standard reports whether pkg is of the standard library, whose paths have no dot in the first element.
func standard(pkg string) bool {
	first, _, _ := strings.Cut(pkg, "/")
	return !strings.Contains(first, ".")
}

// The client shares grpc with the rest of its program, whose resolvers, codecs, balancers and log must stay as they are.
func TestNoSettingOfTheProcessIsTouched(t *testing.T) {
	const ourFiles = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}`
	out, err := exec.Command("go", "list", "-deps", "-f", ourFiles, module+"client/httplimit", module+"client/clienttest").Output()
	files := strings.Split(strings.TrimSpace(string(out)), "\n")
	if err != nil || len(files) < 30 {
		t.Fatalf("go list names %d files: %v", len(files), err)
	}
	setting := regexp.MustCompile(`\b(resolver|dns|balancer|encoding|gzip|grpclog|experimental|mem)\.(Register|Set)\w*\(|grpc\.EnableTracing|_ "google.golang.org/grpc`)
	for _, file := range files {
		code, err := os.ReadFile(file)
		if found := setting.Find(code); err != nil || found != nil {
			t.Errorf("%s has %s (%v)", file, found, err)
		}
	}
}
