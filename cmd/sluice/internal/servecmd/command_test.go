package servecmd

import (
	"testing"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cluster/gossip/gossiptest"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
)

// newRoot returns the command `sluice` with only this package's subcommands.
func newRoot() *cobra.Command { return clitest.Root(NewServe(""), NewGateway("")) }

func command(t *testing.T, stdin string, args ...string) (code int, stdout, stderr string) {
	return clitest.Run(t.Context(), newRoot(), stdin, args)
}

func TestMain(m *testing.M) { gossiptest.VerifyTestMain(m) }
