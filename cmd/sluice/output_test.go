package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
)

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left") }

// A script must not take an answer that was lost for one that is empty.
func TestAnAnswerThatCannotBeWrittenIsAnError(t *testing.T) {
	t.Parallel()
	addr, admin := " --addr="+startNode(t, sharedPolicy), " --admin="+clitest.ThreeNodes().Serve(t)
	for _, line := range []string{
		"version", "policy check internal/demo/policy.yaml", "check --key=a" + addr, "check --key=a --organization=acme" + addr, "acquire --key=a" + addr,
		"status" + admin, "top" + admin, "leases" + admin, "inspect --key=" + clitest.Key + admin, "reset --key=" + clitest.Key + admin,
	} {
		for _, format := range []string{"text", "json"} {
			var stderr strings.Builder
			root := newRoot()
			root.SetOut(fullDisk{})
			root.SetErr(&stderr)
			if code := cli.Run(t.Context(), root, strings.Fields(line+" -o "+format)); code == 0 || stderr.String() != "sluice: no space left\n" {
				t.Errorf("%s -o %s: %d %s", line, format, code, &stderr)
			}
		}
	}
}
