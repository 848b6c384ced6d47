package admincmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/limiter/contract"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// resetJSON is what a reset did, as `reset -o json` prints it.
type resetJSON struct {
	Found    bool   `json:"found"`              // there was anything to forget
	Identity string `json:"identity,omitempty"` // of a key that was found by its name or hash
	ownerJSON
	Forgotten []string `json:"forgotten,omitempty"` // the meters that had anything, and "requests"; absent if no meter had

	UnverifiedFound bool `json:"unverified_found,omitempty"` // the separate count of an unverified key had anything
}

// NewReset returns the command `sluice reset`.
func NewReset() *cobra.Command {
	var (
		flags cli.NodeFlags
		of    cli.KeyFlags
		also  alsoFlags
		meter string
	)
	cmd := &cobra.Command{
		Use:   "reset",
		Short: "Reset a key's usage, so that its full limit is available again",
		Long: `Reset clears the counted requests and meter units of a key or an organization. This includes daily
and monthly quotas. To change only a quota's count, use sluice usage set. In-flight runs keep their
leases. Resetting an organization doesn't reset the usage of its individual keys.

A key that has no limits of its own can't be reset, because its usage is shared with the other keys
of its organization. Use --organization instead.

With on_failure: default_tier, a key has a separate count while its lookup fails. Reset clears that
count too, if you pass --key.

The value of --name or --hash must match exactly one key. See sluice inspect --help.

If a meter is defined only by per-request limits, reset finds it only for one to two minutes after
the key's latest request. To reset such a meter reliably, name it with --meter.

Reset also ends a gateway's lockout, which is a meter. With --meter lockout, it clears nothing else.

` + alsoHelp,
		Example: `  sluice reset --key sk_live_abc
  sluice reset --key sk_live_abc --meter tokens
  sluice reset --name 'Acme GmbH'
  sluice reset --organization acme
  sluice reset --also item --by customer --by path=42 --key sk_live_abc
  pass show api/key | sluice reset --key -`,
		Args: cli.OnlyFlags,
		RunE: flags.WithAdmin(func(cmd *cobra.Command, _ []string, admin adminv1.AdminServiceClient) error {
			req, err := readReset(cmd, &of, &also, admin)
			if err != nil {
				return err
			}
			if meter == "" && cmd.Flags().Changed("meter") {
				return errors.New("--meter: is empty: name a meter, or remove the flag to reset all usage")
			}
			resp, err := resetKey(cmd.Context(), admin, req, meter)
			if err != nil {
				return cli.ExplainSubject(req.GetTier(), err)
			}
			out := resetJSON{Found: resp.GetFound(), ownerJSON: ownerOf(resp), Forgotten: forgottenOf(resp), UnverifiedFound: resp.GetUnverifiedFound()}
			if req.GetKey() == "" {
				out.Identity = resp.GetIdentity()
			}
			line := resetLine(resp)
			if !out.Found && also.isSet() {
				line += ". " + alsoHint
			}
			if out.Name != "" || out.Identity != "" {
				line += ", for " + cmp.Or(out.label(), out.Identity)
			}
			if !out.Found && meter != "" && meter != contract.Requests { // if calls may bring meters, nodes take any name
				line += ". Check the spelling of --meter: sluice inspect lists the key's meters"
			}
			return flags.Output.PrintLine(cmd.OutOrStdout(), out, line)
		}),
	}
	flags.AddForOperators(cmd)
	of.Add(cmd)
	also.add(cmd)
	cmd.Flags().StringVar(&meter, "meter", "", "reset only the meter with this `name`; use \"requests\" to reset only the request counts")
	return cmd
}

// readReset returns a request for what the flags select.
func readReset(cmd *cobra.Command, of *cli.KeyFlags, also *alsoFlags, admin adminv1.AdminServiceClient) (*adminv1.InspectRequest, error) {
	if also.isSet() {
		return also.read(cmd, of, admin, 0)
	}
	return of.Read(cmd)
}

// resetKey makes the cluster forget what was admitted to the key or organization of req: of one meter, or all if that is "". req
// is what cli.KeyFlags.read returned. The meter "requests" stands for the tier's windows.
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

// resetLine returns a line, without a line break, that says what a reset did.
func resetLine(resp *adminv1.ResetResponse) string {
	const separate = "the separate count from when the key was unverified"
	meters := forgottenOf(resp)
	switch {
	case !resp.GetFound():
		return "reset: there was no usage to clear"
	case resp.GetUnverifiedFound() && len(resp.GetForgotten()) == 0:
		return "reset: usage cleared, but only in " + separate
	}
	return "reset: usage cleared" + cli.TextUnless(len(meters) == 0, " ("+strings.Join(meters, ", ")+")") +
		cli.TextUnless(!resp.GetUnverifiedFound(), ", including "+separate)
}
