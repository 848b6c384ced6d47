package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// newForget returns the command `sluice forget`.
func newForget() *cobra.Command {
	var flags nodeFlags
	cmd := &cobra.Command{
		Use:   "forget NAME",
		Short: "Stop expecting a node back that is gone for good",
		Long: `Forget makes all members forget a node that vanished, so that status no longer reports it
as missing. It refuses a node that is still a member. It changes no count, and not how many
members --min-members asks for. You may repeat it, and the node may join again.

It exits with 0 if all members have forgotten the node, else with 2, and names the others.`,
		Example: `  sluice forget node-3
  sluice forget node-3 --admin 10.0.0.2:7090`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || args[0] == "" {
				return errors.New("forget takes the name of one node, which sluice status lists, as in: sluice forget node-3")
			}
			return nil
		},
		RunE: flags.withAdmin(func(cmd *cobra.Command, args []string, admin adminv1.AdminServiceClient) error {
			resp, err := admin.Forget(cmd.Context(), &adminv1.ForgetRequest{Name: args[0]})
			if err != nil {
				return err
			}
			out := map[string]any{"found": resp.GetFound(), "failed": append([]string{}, resp.GetFailed()...)}
			if err := flags.output.print(cmd.OutOrStdout(), out, func(w io.Writer) { printForgotten(w, args[0], resp) }); err != nil {
				return err
			}
			if len(resp.GetFailed()) > 0 {
				return exitError(exitFailed)
			}
			return nil
		}),
	}
	flags.addForOperators(cmd)
	return cmd
}

// printForgotten writes to w as text what came of forgetting the node of that name. resp is the answer to Forget. If it names
// members that failed, they are listed.
func printForgotten(w io.Writer, name string, resp *adminv1.ForgetResponse) {
	switch {
	case len(resp.GetFailed()) > 0:
		fmt.Fprintln(w, "these members may still expect", name, "back:")
	case resp.GetFound():
		fmt.Fprintln(w, name, "is forgotten")
	default:
		fmt.Fprintln(w, name, "was forgotten already")
	}
	for _, failed := range resp.GetFailed() {
		printWrapped(w, "  ", failed)
	}
}
