package clienttest_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Tests of a program that imports the client need no further module, nor hardly a package.
func TestImportsAreThoseOfTheClient(t *testing.T) {
	const module = "github.com/overten/sluice/"
	deps := func(pkg string) []string {
		out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", module+pkg).Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Fields(string(out))
	}
	ofClient := deps("client")
	own := []string{module + "client/clienttest", module + "client/internal/fakelimiter", "google.golang.org/grpc/test/bufconn"}
	for _, dep := range deps("client/clienttest") {
		first, _, _ := strings.Cut(dep, "/")
		if standard := !strings.Contains(first, "."); !standard && !slices.Contains(ofClient, dep) && !slices.Contains(own, dep) {
			t.Errorf("imports %s, which the client does not", dep)
		}
	}
}
