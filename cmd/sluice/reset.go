package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// newReset returns the command `sluice reset`.
func newReset() *cobra.Command {
	var (
		flags adminFlags
		of    keyFlags
	)
	cmd := &cobra.Command{
		Use:   "reset",
		Short: "Forget what a key has used, so that all of its limit is free",
		Long: `Reset makes the cluster forget the requests that it has counted for a key, or for an
organization. Its runs go on, and keep their leases. The keys of an organization keep what
each of them has used.`,
		Example: `  sluice reset --key sk_live_abc
  sluice reset --organization acme
  pass show api/key | sluice reset --key -`,
		Args: onlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			key, tier, err := of.read(cmd.InOrStdin())
			if err != nil {
				return err
			}
			admin, err := flags.connect()
			if err != nil {
				return err
			}
			defer admin.Close()
			ctx, cancel := admin.bounded(cmd.Context())
			defer cancel()
			found, err := forget(ctx, admin, key, tier)
			if err != nil {
				return explainOrganization(of.organization, admin.readable(err))
			}
			if flags.output == "json" {
				return printJSON(cmd.OutOrStdout(), map[string]bool{"found": found})
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), resetLine(found))
			return err
		},
	}
	flags.add(cmd)
	of.add(cmd)
	return cmd
}

// forget makes the cluster forget what was admitted to key, and reports whether there was anything. tier is empty, or that of organizations.
func forget(ctx context.Context, admin *adminClient, key, tier string) (found bool, err error) {
	if tier != "" {
		// A node of an earlier version ignores the tier of a reset, and would reset the API key that reads as the organization's name. It
		// refuses to inspect that tier.
		if _, err := admin.Inspect(ctx, &adminv1.InspectRequest{Key: key, Tier: tier}); err != nil {
			return false, err
		}
	}
	resp, err := admin.Reset(ctx, &adminv1.ResetRequest{Key: key, Tier: tier})
	return resp.GetFound(), err
}

// resetLine returns what a reset did. found says whether there was any history.
func resetLine(found bool) string {
	if found {
		return "reset: what was admitted is forgotten"
	}
	return "reset: there was nothing to forget"
}
