package admincmd

import (
	"testing"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/overten/sluice/cluster/gossip/gossiptest"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/internal/testkit/memnet"
)

// newRoot returns the command `sluice` with only this package's subcommands.
func newRoot() *cobra.Command {
	return clitest.Root(NewStatus(), NewTop(), NewInspect(), NewLeases(), NewReset(), NewForget(), NewUsage())
}

func command(t *testing.T, stdin string, args ...string) (code int, stdout, stderr string) {
	return clitest.Run(t.Context(), newRoot(), stdin, args)
}

func TestMain(m *testing.M) { gossiptest.VerifyTestMain(m) }

// commandOn is command for a test in a bubble: it connects to nodes over network.
func commandOn(t *testing.T, network *memnet.Network, args ...string) (code int, stdout, stderr string) {
	return clitest.Run(cli.WithDialOptions(t.Context(), grpc.WithContextDialer(network.Dial)), newRoot(), "", args)
}
