package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/limiter/contract"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// resetJSON is what a reset did, as `reset -o json` prints it.
type resetJSON struct {
	Found    bool   `json:"found"`              // there was anything to forget
	Identity string `json:"identity,omitempty"` // of a key that was found by its name or hash
	ownerJSON
	Forgotten []string `json:"forgotten,omitempty"` // the meters that had anything, and "requests"; absent if no meter had
}

// newReset returns the command `sluice reset`.
func newReset() *cobra.Command {
	var (
		flags nodeFlags
		of    keyFlags
		meter string
	)
	cmd := &cobra.Command{
		Use:   "reset",
		Short: "Forget what a key has used, so that all of its limit is free",
		Long: `Reset makes the cluster forget the requests and the meters that it has counted for a key, or
for an organization. Its runs go on, and keep their leases. The keys of an organization keep what
each of them has used. --name and --hash must fit exactly one key: see sluice inspect --help.

A meter that only limits in the call define is found only while nodes remember a request of the
key, as for sluice top. To be sure, name it by --meter.`,
		Example: `  sluice reset --key sk_live_abc
  sluice reset --key sk_live_abc --meter tokens
  sluice reset --name 'Acme GmbH'
  sluice reset --organization acme
  pass show api/key | sluice reset --key -`,
		Args: onlyFlags,
		RunE: flags.withAdmin(func(cmd *cobra.Command, _ []string, admin adminv1.AdminServiceClient) error {
			req, err := of.read(cmd)
			if err != nil {
				return err
			}
			if meter == "" && cmd.Flags().Changed("meter") {
				return errors.New("--meter: is empty: name one, or leave it out to reset all")
			}
			resp, err := resetKey(cmd.Context(), admin, req, meter)
			if err != nil {
				return explainSubject(req.GetTier(), err)
			}
			out := resetJSON{Found: resp.GetFound(), ownerJSON: ownerOf(resp), Forgotten: forgottenOf(resp)}
			if req.GetKey() == "" {
				out.Identity = resp.GetIdentity()
			}
			line := resetLine(out.Found, out.Forgotten)
			if out.Name != "" || out.Identity != "" {
				line += ", for " + cmp.Or(out.label(), out.Identity)
			}
			if !out.Found && meter != "" && meter != contract.Requests { // if calls may bring meters, nodes take any name
				line += "; is --meter spelled right? sluice inspect shows the meters of a key"
			}
			return flags.output.printLine(cmd.OutOrStdout(), out, line)
		}),
	}
	flags.addForOperators(cmd)
	of.add(cmd)
	cmd.Flags().StringVar(&meter, "meter", "", "`name` of the only meter to reset; requests: only the tier's windows")
	return cmd
}

// resetKey makes the cluster forget what was admitted to the key or organization of req: of one meter, or all if that is "". req
// is what keyFlags.read returned. The meter "requests" stands for the tier's windows.
func resetKey(ctx context.Context, admin adminv1.AdminServiceClient, req *adminv1.InspectRequest, meter string) (*adminv1.ResetResponse, error) {
	if meter != "" {
		only := &adminv1.MeterOfKey{Key: req.GetKey(), Tier: req.GetTier(), Name: req.GetName(), Hash: req.GetHash(), Meter: meter}
		return admin.Reset(ctx, &adminv1.ResetRequest{Only: only})
	}
	return admin.Reset(ctx, resetRequest(req))
}

// resetRequest returns the request to reset what req asks about.
func resetRequest(req *adminv1.InspectRequest) *adminv1.ResetRequest {
	return &adminv1.ResetRequest{Key: req.GetKey(), Tier: req.GetTier(), Name: req.GetName(), Hash: req.GetHash()}
}

// forgottenOf returns what a reset has forgotten, and nil unless a meter is among it: without meters there is nothing to tell apart.
func forgottenOf(resp *adminv1.ResetResponse) []string {
	if slices.Equal(resp.GetForgotten(), []string{contract.Requests}) {
		return nil
	}
	return resp.GetForgotten()
}

// resetLine returns a line, without a line break, that says what a reset did. found says whether there was anything to forget.
// forgotten is the result of forgottenOf, and may be nil.
func resetLine(found bool, forgotten []string) string {
	if len(forgotten) > 0 {
		return "reset: what was admitted is forgotten (" + strings.Join(forgotten, ", ") + ")"
	}
	if found {
		return "reset: what was admitted is forgotten"
	}
	return "reset: there was nothing to forget"
}
