package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// newInspect returns the command `sluice inspect`.
func newInspect() *cobra.Command {
	var (
		flags nodeFlags
		tier  tierFlags
		of    keyFlags
		reset bool
	)
	cmd := &cobra.Command{
		Use:   "inspect --key KEY",
		Short: "Show a key's usage and limits, and the node that holds the key",
		Long: `Inspect shows a key's usage of each window and meter, its recent requests and its in-flight runs.
It also shows which node holds the key, and whether the counts are exact. Inspect doesn't count as
a request. It lists the 50 oldest runs, and -o json lists all runs.

If the policy lists the key, inspect shows the tier from the policy. For other keys, it uses --tier
or --limit. Without these flags, it uses the tier of the key's latest request, which nodes remember
for one to two minutes. After that, inspect assumes the default tier and marks it as assumed.

If the policy has key_lookup, inspect shows the status and tier that the nodes are enforcing. It also
looks the key up in your application, and reports a difference or a failed lookup.

For a key that has no limits of its own, inspect shows the usage and runs of its organization.

If you don't have the API key, use --name or --hash. The value must match exactly one key.
  - A name or SHA-256 finds a key from the policy or from your application. A running node must
    have received a request for that key.
  - An organization from your application is found after a request for one of its keys.
  - An identity (the hash that sluice top shows) finds any key that has counted usage.

To keep the key out of the process list, use --key - or set SLUICE_KEY.

The exit code is 0 if the key was shown, even if it has no usage, and 2 on an error. Passing a
key's name or hash as --key is an error.`,
		Example: `  sluice inspect --key sk_live_abc
  sluice inspect --key sk_live_abc --tier pro -o json
  sluice inspect --name 'Acme GmbH'
  sluice inspect --hash a36fe1e25db5
  sluice inspect --organization acme
  pass show api/key | sluice inspect --key - --admin 10.0.0.2:7090
  sluice inspect --key sk_live_abc --reset            # show the key, then reset its usage`,
		Args: onlyFlags,
		RunE: flags.withAdmin(func(cmd *cobra.Command, _ []string, admin adminv1.AdminServiceClient) error {
			req, err := of.read(cmd)
			if err != nil {
				return err
			}
			named, err := tier.text()
			if err != nil {
				return err
			}
			if req.Tier != "" && named != "" {
				return errors.New("--organization: an organization gets its tier from the policy or your application: remove --tier and --limit")
			}
			req.Tier += named
			resp, err := admin.Inspect(cmd.Context(), req)
			if err != nil {
				return tier.rename(explainSubject(req.GetTier(), err))
			}
			out := keyOf(resp)
			if reset {
				r, err := admin.Reset(cmd.Context(), resetRequest(req))
				if err != nil {
					return explainSubject(req.GetTier(), err)
				}
				out.Reset, out.Forgotten = new(r.GetFound()), forgottenOf(r)
			}
			return flags.output.print(cmd.OutOrStdout(), out, out.print)
		}),
	}
	flags.addForOperators(cmd)
	tier.add(cmd)
	of.add(cmd)
	cmd.Flags().BoolVar(&reset, "reset", false, "after showing the key, reset its usage so that its full limit is available")
	return cmd
}

// print writes k to w as text, in lines of at most lineWidth columns where the content allows.
func (k keyJSON) print(w io.Writer) {
	copies := cmp.Or(strings.Join(k.Copies, ", "), "none: no other node has a copy of these counts")
	waits := textUnless(k.Permitted, ". This node can't decide right now, so requests wait")
	if name := k.label(); name != "" {
		printWrapped(w, "name       ", name)
	}
	printWrapped(w, "identity   ", cmp.Or(k.Identity, "unknown until the key's next request"))
	if k.SHA256 != "" {
		printWrapped(w, "sha256     ", k.SHA256)
	}
	if k.MemberOf != "" {
		printWrapped(w, "member of  ", memberLine(k))
	}
	printWrapped(w, "tier       ", tierLine(k))
	if k.RenewsOn > 0 {
		printWrapped(w, "renews on  ", renewalText(k.RenewsOn))
	}
	if k.LookedUp {
		printWrapped(w, "lookup     ", cmp.Or(k.LookupProblem, "your application responded just now"))
	}
	for _, note := range k.LookupNotes {
		printWrapped(w, "           ", note)
	}
	printWrapped(w, "held by    ", fmt.Sprintf("%s, partition %d, generation %s%s", dash(k.Holder), k.Partition, dash(k.Generation), waits))
	printWrapped(w, "replicas   ", copies)
	printWrapped(w, "exactness  ", dash(explainExactness(k.Exactness, millis(k.WarmUpMS), time.Now())))
	printWindows(w, k)
	printHistory(w, k)
	printLeases(w, k)
	if k.Reset != nil {
		fmt.Fprintf(w, "\n%s\n", resetLine(*k.Reset, k.Forgotten))
	}
}

// memberLine returns the text for the line "member of" of inspect.
func memberLine(k keyJSON) string {
	name := k.MemberOf + textUnless(k.MemberOfName == "", " ("+k.MemberOfName+")")
	if k.OrganizationOnly {
		return name + ". This key has no limits of its own. The tier, usage and runs below are those of the whole organization"
	}
	return name + textUnless(k.MemberOfRenewsOn == 0, ", which renews on "+renewalText(k.MemberOfRenewsOn)) +
		". Its limits apply too. To see them, use --organization instead of --key"
}

// printWindows writes a table of the windows of k's tier and meters, if there are any. Below it a line names each meter that the
// tier lacks, and each of which leases have reserved units.
func printWindows(w io.Writer, k keyJSON) {
	rows := append([][]string{{"window", "used", "remaining", "resets in"}}, usageRows("", k.Windows, k.Truncated)...)
	for _, m := range k.Meters {
		rows = append(rows, usageRows(m.Name, m.Windows, m.Truncated)...)
	}
	if len(rows) > 1 {
		fmt.Fprint(w, "\n", table("", rows))
	}
	for _, m := range k.Meters {
		if len(m.Windows) == 0 {
			fmt.Fprintf(w, "%s: this tier has no such meter. To see its usage, pass --tier or --limit\n", m.Name)
		}
		if m.Reserved > 0 {
			fmt.Fprintf(w, "%s: %d of the used units are reserved by leases and not settled yet\n", m.Name, m.Reserved)
		}
	}
}

// usageRows returns a row for each of windows: the window, what is used, what remains, and how long until that grows. meter is
// the name of their meter, or "" for the tier's own. truncated says that the node left out older entries of the history: the
// numbers of sliding windows are then marked "at least" or "at most".
func usageRows(meter string, windows []usageJSON, truncated bool) (rows [][]string) {
	for _, win := range windows {
		exact := !truncated || win.Calendar != ""
		least, most := textUnless(exact, "at least "), textUnless(exact, "at most ") // what is left out counts too
		grows := "-"
		if win.ResetAfterMS > 0 {
			grows = most + health.Wait(millis(win.ResetAfterMS))
		}
		if win.Calendar != "" {
			grows = "renews " + health.Date(win.EndsUnix)
		}
		rows = append(rows, []string{
			meterWindowText(meter, win.window()), least + fmt.Sprint(win.Used), most + fmt.Sprint(win.Remaining), grows,
		})
	}
	return rows
}

// renewalText returns a renewal day for people.
func renewalText(day uint32) string {
	return fmt.Sprintf("day %d of the month", day) + textUnless(day <= 28, ", or the last day of a shorter month")
}

// tierLine returns the text for the line "tier" of inspect, without label and line break: the tier of the key, and why requests
// are denied if the key is not active.
func tierLine(k keyJSON) string {
	tier := k.Tier + textUnless(!k.OwnLimits, withOwnLimits)
	if k.LookupProblem != "" {
		return unconfirmedTierLine(k)
	}
	switch k.Status {
	case "active":
		return tier + textUnless(!k.Shadow, asShadow) + textUnless(k.Database == nil, " (the database differs: see below)") +
			textUnless(!k.Assumed, " (assumed, because the key has no recent request. To see another tier, pass --tier or --limit)")
	case "":
		return "unknown until the key's next request. To see its tier and name now, pass --key"
	case "unknown":
		if k.LookedUp {
			return "none: your application doesn't know this key" + textUnless(!k.allDenied(), ", so all its requests are denied")
		}
		return "none: the policy doesn't list this key, so all its requests are denied"
	}
	return cmp.Or(tier, "none") + deniedAs(k)
}

// unconfirmedTierLine is tierLine for a key about which the application has not just answered.
func unconfirmedTierLine(k keyJSON) string {
	line := "not known"
	if k.Tier != "" {
		line = k.Tier + textUnless(!k.Shadow, asShadow) + " (not confirmed)"
	}
	return line + textUnless(k.Status == "" || k.Status == "active", deniedAs(k))
}

// deniedAs returns the end of the tier line for a key or organization that is suspended or revoked.
func deniedAs(k keyJSON) string {
	if k.Organization != "" {
		return ", but the organization is " + k.Status + textUnless(!k.allDenied(), ": all requests from its keys are denied")
	}
	return fmt.Sprintf(", but the key%s is %s", textUnless(k.MemberOf == "", " or its organization"), k.Status) +
		textUnless(!k.allDenied(), ": all its requests are denied")
}

// allDenied reports whether a status other than active holds everywhere. A cache may have an older one.
func (k keyJSON) allDenied() bool { return !k.LookedUp || k.DeniedEverywhere }

// What follows the name of a tier if the policy has other limits for the key, or if the tier is a shadow.
const (
	withOwnLimits = ", with custom limits for this key"
	asShadow      = " (shadow: limits are not enforced)"
)

// maxPrintedLeases is how many leases of a key the text has. A tier may allow tens of thousands.
const maxPrintedLeases = 50

// printLeases writes how many runs hold a slot of the key and what is reserved, and a table of the first maxPrintedLeases of
// k.Leases, which must have the oldest first. For an unknown key without runs it writes nothing of runs.
func printLeases(w io.Writer, k keyJSON) {
	runs, reserved := len(k.Leases), uint64(0)
	for _, l := range k.Leases {
		if l.WithoutSlot {
			runs, reserved = runs-1, reserved+uint64(l.RequestCost)
		}
	}
	switch {
	case k.Status == "unknown" && runs == 0:
	case k.Tier == "":
		fmt.Fprintf(w, "\nruns: %d\n", runs)
	case k.Concurrent == 0 && runs == 0:
		fmt.Fprint(w, "\nruns: none, because the tier doesn't set concurrent\n")
	default:
		fmt.Fprintf(w, "\nruns: %d of %d\n", runs, k.Concurrent)
	}
	if n := len(k.Leases) - runs; n > 0 {
		fmt.Fprintf(w, "reservations: %d%s\n", n, textUnless(reserved == 0, fmt.Sprintf(" (%d units)", reserved)))
	}
	shown := k.Leases[:min(maxPrintedLeases, len(k.Leases))]
	fmt.Fprint(w, leaseTable("  ", shown))
	if more := len(k.Leases) - len(shown); more > 0 {
		fmt.Fprintf(w, "  … and %d newer leases (-o json lists all)\n", more)
	}
}
