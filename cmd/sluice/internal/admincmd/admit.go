package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// NewAdmit returns the command `sluice admit`.
func NewAdmit() *cobra.Command {
	var flags cli.NodeFlags
	var req adminv1.AdmitReleaseRequest
	cmd := &cobra.Command{
		Use:   "admit RELEASE",
		Short: "Prepare a rollback by letting nodes of the previous release join",
		Long: `Admit lets nodes of the previous release join the cluster again. Run it before you roll the nodes
back. RELEASE is that release's number, which is in the changelog.

Those nodes can't prove that they have the cluster secret, so an upgraded cluster rejects them.
While they are admitted, any machine that reaches the peer and gossip ports can pose as one.

If no such node joins within an hour, the cluster demands the proof again. Otherwise it does so
when the last of them has been upgraded. The command is safe to repeat.

The exit code is 0 if all members have been told, and otherwise 2.`,
		Example: `  sluice admit "$previous"
  sluice admit "$previous" --cancel`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("admit needs the release that you are rolling back to. For example: sluice admit 0.6.0")
			}
			return nil
		},
		RunE: flags.WithNodes(func(cmd *cobra.Command, args []string, nodes *cli.NodeConns) error {
			req.Release = args[0]
			if err := admitRelease(cmd.Context(), nodes, &req); err != nil {
				return err
			}
			out := map[string]any{"release": req.Release, "canceled": req.Cancel}
			return flags.Output.Print(cmd.OutOrStdout(), out, func(w io.Writer) {
				if req.Cancel {
					fmt.Fprintf(w, "the rollback is called off: the cluster rejects release %s as soon as no member runs it\n", req.Release)
				} else {
					fmt.Fprintf(w, "the cluster admits nodes of release %s: roll back the first one within an hour\n", req.Release)
				}
			})
		}),
	}
	cmd.Flags().BoolVar(&req.Cancel, "cancel", false, "call off the rollback. Nodes that already run the release stay in the cluster")
	flags.AddForOperators(cmd)
	return cmd
}

func admitRelease(ctx context.Context, nodes *cli.NodeConns, req *adminv1.AdmitReleaseRequest) error {
	_, err := adminv1.NewUpgradeAdminServiceClient(nodes).AdmitRelease(ctx, req)
	if hasCode(err, codes.Unimplemented) { // either an old node, or not an admin port
		if members, otherErr := adminv1.NewAdminServiceClient(nodes).Members(ctx, new(adminv1.MembersRequest)); otherErr == nil {
			return fmt.Errorf("the node %s runs the previous release: run this command on a node that has been upgraded", members.GetAnsweredBy())
		}
	}
	return err
}
