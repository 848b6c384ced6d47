package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// newForget returns the command `sluice forget`.
func newForget() *cobra.Command {
	var flags adminFlags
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
		RunE: func(cmd *cobra.Command, args []string) error {
			admin, err := flags.connect()
			if err != nil {
				return err
			}
			defer admin.Close()
			ctx, cancel := admin.bounded(cmd.Context())
			defer cancel()
			resp, err := admin.Forget(ctx, &adminv1.ForgetRequest{Name: args[0]})
			if err != nil {
				return explainForget(ctx, admin, err)
			}
			if err := printForgotten(cmd.OutOrStdout(), flags.output, args[0], resp); err != nil {
				return err
			}
			if len(resp.GetFailed()) > 0 {
				return exitError(exitFailed)
			}
			return nil
		},
	}
	flags.add(cmd)
	return cmd
}

// explainForget returns the error of a call of Forget as people should read it. A port that does not know the call is either no
// operators' port, or that of an earlier version, which answers Members.
func explainForget(ctx context.Context, admin *adminClient, err error) error {
	each := unansweredError{{err: err}}
	errors.As(err, &each)
	if slices.ContainsFunc(each, func(of nodeError) bool { return status.Code(of.err) == codes.Unimplemented }) {
		if resp, err := admin.Members(ctx, new(adminv1.MembersRequest)); err == nil {
			return fmt.Errorf("--admin: the version of %s cannot forget a member: upgrade or restart each such node, and it has forgotten. "+
				"Until then sluice status --members %d expects no other", resp.GetAnsweredBy(), len(resp.GetMembers()))
		}
	}
	return admin.readable(err)
}

// printForgotten writes what came of forgetting the node of that name. output is text or json.
func printForgotten(w io.Writer, output, name string, resp *adminv1.ForgetResponse) error {
	if output == "json" {
		return printJSON(w, map[string]any{"found": resp.GetFound(), "failed": append([]string{}, resp.GetFailed()...)})
	}
	line := name + " is forgotten"
	switch {
	case len(resp.GetFailed()) > 0:
		line = "these members may still expect " + name + " back:"
	case !resp.GetFound():
		line = name + " was forgotten already"
	}
	_, err := fmt.Fprintln(w, line)
	for _, failed := range resp.GetFailed() {
		printWrapped(w, "  ", failed)
	}
	return err
}
