package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// resetJSON is what a reset did, as `reset -o json` prints it.
type resetJSON struct {
	Found    bool   `json:"found"`              // there was anything to forget
	Identity string `json:"identity,omitempty"` // of a key that was found by its name or hash
	ownerJSON
}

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
each of them has used. --name and --hash must fit exactly one key: see sluice inspect --help.`,
		Example: `  sluice reset --key sk_live_abc
  sluice reset --name 'Acme GmbH'
  sluice reset --organization acme
  pass show api/key | sluice reset --key -`,
		Args: onlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			req, err := of.read(cmd)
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
			resp, err := forget(ctx, admin, req)
			if err != nil {
				return of.explain(admin, req, err)
			}
			out := resetJSON{Found: resp.GetFound(), ownerJSON: ownerOf(resp)}
			if req.GetKey() == "" {
				out.Identity = resp.GetIdentity()
			}
			if flags.output == "json" {
				return printJSON(cmd.OutOrStdout(), out)
			}
			line := resetLine(out.Found)
			if out.Name != "" || out.Identity != "" {
				line += ", for " + cmp.Or(out.label(), out.Identity)
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), line)
			return err
		},
	}
	flags.add(cmd)
	of.add(cmd)
	return cmd
}

// forget makes the cluster forget what was admitted to the key or organization of req.
func forget(ctx context.Context, admin *adminClient, req *adminv1.InspectRequest) (*adminv1.ResetResponse, error) {
	if req.GetTier() != "" {
		// A node of an earlier version ignores the tier of a reset, and would reset the API key that reads as the organization's name. It
		// refuses to inspect that tier.
		if _, err := admin.Inspect(ctx, req); err != nil {
			return nil, err
		}
	}
	return admin.Reset(ctx, resetRequest(req))
}

// resetRequest returns the request to reset what req asks about.
func resetRequest(req *adminv1.InspectRequest) *adminv1.ResetRequest {
	return &adminv1.ResetRequest{Key: req.GetKey(), Tier: req.GetTier(), Name: req.GetName(), Hash: req.GetHash()}
}

// resetLine returns what a reset did. found says whether there was any history.
func resetLine(found bool) string {
	if found {
		return "reset: what was admitted is forgotten"
	}
	return "reset: there was nothing to forget"
}
