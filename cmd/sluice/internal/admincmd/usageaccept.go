package admincmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// newUsageAccept returns the command `sluice usage accept`.
func newUsageAccept() *cobra.Command {
	var flags cli.NodeFlags
	cmd := &cobra.Command{
		Use:   "accept",
		Short: "Accept the current counts as correct after a first start or a failure",
		Long: `Accept tells the cluster that all current counts are correct, although earlier requests may be
missing from them. Run it when a new cluster has its customers' usage, or when you have decided to
live with what a failure has lost. It changes no count.

Decisions are exact again, instead of recovering or degraded, and sluice status stops reporting the
earlier losses. Limits that --when-lost has halved or closed apply normally again. The next failure
is reported as usual.

The command is rejected while the cluster waits for a node's disk. You can't undo it, but it is
safe to repeat.

The exit code is 0 if all counts were accepted, and otherwise 2.`,
		Example: `  sluice usage accept
  sluice usage set --file usage.csv && sluice usage accept`,
		Args: cli.OnlyFlags,
		RunE: flags.WithNodes(func(cmd *cobra.Command, _ []string, nodes *cli.NodeConns) error {
			resp, err := adminv1.NewCountsAdminServiceClient(nodes).AcceptCounts(cmd.Context(), new(adminv1.AcceptCountsRequest))
			if err != nil {
				return err
			}
			partitions := resp.GetPartitions()
			return flags.Output.Print(cmd.OutOrStdout(), map[string]any{"partitions": partitions}, func(w io.Writer) {
				fmt.Fprintf(w, "accepted the counts of all %d partitions: decisions are exact until the next failure\n", partitions)
			})
		}),
	}
	flags.AddForOperators(cmd)
	return cmd
}
