package admincmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// NewForget returns the command `sluice forget`.
func NewForget() *cobra.Command {
	var flags cli.NodeFlags
	cmd := &cobra.Command{
		Use:   "forget NAME",
		Short: "Tell the cluster that a node is permanently gone",
		Long: `Tell the cluster that a node is permanently gone, so that sluice status stops reporting it as down.
NAME is the node's name in sluice status.

If the node hasn't come back after a restart of all nodes, the cluster also stops waiting for the
counts on its disk, so that sluice usage set works again.

You can't forget a node that is still in the cluster. Forgetting a node changes neither the counts
nor --min-members. The command is safe to repeat, and a forgotten node can join again later.

The exit code is 0 if every node has forgotten the node. Otherwise the exit code is 2, and the
output lists the nodes that may still remember it.`,
		Example: `  sluice forget node-3
  sluice forget node-3 --admin 10.0.0.2:7090`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || args[0] == "" {
				return errors.New("forget needs the name of one node from sluice status. For example: sluice forget node-3")
			}
			return nil
		},
		RunE: flags.WithAdmin(func(cmd *cobra.Command, args []string, admin adminv1.AdminServiceClient) error {
			resp, err := admin.Forget(cmd.Context(), &adminv1.ForgetRequest{Name: args[0]})
			if err != nil {
				return err
			}
			out := map[string]any{"found": resp.GetFound(), "failed": append([]string{}, resp.GetFailed()...)}
			if err := flags.Output.Print(cmd.OutOrStdout(), out, func(w io.Writer) { printForgotten(w, args[0], resp) }); err != nil {
				return err
			}
			if len(resp.GetFailed()) > 0 {
				return cli.ExitError(cli.ExitFailed)
			}
			return nil
		}),
	}
	flags.AddForOperators(cmd)
	return cmd
}

// printForgotten writes to w as text what came of forgetting the node of that name. resp is the answer to Forget. If it names
// members that failed, they are listed.
func printForgotten(w io.Writer, name string, resp *adminv1.ForgetResponse) {
	switch {
	case len(resp.GetFailed()) > 0:
		fmt.Fprintln(w, "these nodes may still report", name, "as down:")
	case resp.GetFound():
		fmt.Fprintln(w, name, "has been forgotten")
	default:
		fmt.Fprintln(w, name, "was already forgotten")
	}
	for _, failed := range resp.GetFailed() {
		cli.PrintWrapped(w, "  ", failed)
	}
}
