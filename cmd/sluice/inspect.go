package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/limiter/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// inspectHelp is the long help of `sluice inspect`.
const inspectHelp = `Inspect says whether a request would pass now. If not, it says which limit of the key or its
organization denies the request, and until when. It also mentions denials of the last two minutes.

Below that verdict are the usage of each window and meter, the recent requests and the in-flight
runs. Inspect also shows the key's leader ("held by"), and whether the counts are exact. Inspect
doesn't count as a request. It lists the 50 oldest runs, and -o json lists all runs.

If the policy lists the key, inspect shows the tier from the policy. For other keys, it uses --tier
or --limit. Without these flags, it uses the tier of the key's latest request, which nodes remember
for one to two minutes. After that, inspect assumes the default tier and marks it as assumed.

If the policy has key_lookup, inspect shows the status and tier that the nodes are enforcing. It also
looks the key up in your application, and reports a difference or a failed lookup.

For a key in an organization, inspect also shows the organization's usage.

After a restart, no node knows the plan of an organization from your application until its next
request. Inspect then shows the current day's and month's usage without limits. To see the limits
too, pass --tier and --renews-on, or inspect one of the organization's keys.

If you don't have the API key, use --name or --hash. The value must match exactly one key.
  - A full SHA-256 finds a key from the policy or from your application, and its organization. The
    key's own counts are found only if a running node has received a request for that key.
  - A name from your application, or the start of a SHA-256, is found only after such a request.
  - An identity (the hash that sluice top shows) finds any key that has counted usage.

While a node is unreachable, --name only prints the matching customer and stops, because that node
might know another customer with the same name. Run the command again with the --hash or
--organization that it printed.

To keep the key out of the process list, use --key - or set SLUICE_KEY.

The exit code is 0 if the key was shown, whatever the verdict, and 2 on an error. Passing a name,
a hash or an organization's ID as --key is an error.`

// newInspect returns the command `sluice inspect`.
func newInspect() *cobra.Command {
	var (
		flags nodeFlags
		query inspectFlags
		reset bool
	)
	cmd := &cobra.Command{
		Use:   "inspect --key KEY",
		Short: "Show whether a customer's requests pass, and the customer's usage and limits",
		Long:  inspectHelp,
		Example: `  sluice inspect --key sk_live_abc
  sluice inspect --key sk_live_abc --tier pro -o json
  sluice inspect --name 'Acme GmbH'
  sluice inspect --hash a36fe1e25db5
  sluice inspect --organization acme
  sluice inspect --organization org_17 --tier pro --renews-on 17
  pass show api/key | sluice inspect --key - --admin 10.0.0.2:7090
  sluice inspect --key sk_live_abc --reset            # show the key, then reset its usage`,
		Args: onlyFlags,
		RunE: flags.withAdmin(func(cmd *cobra.Command, _ []string, admin adminv1.AdminServiceClient) error {
			req, err := query.read(cmd)
			if err != nil {
				return err
			}
			resp, err := admin.Inspect(cmd.Context(), req)
			if err != nil {
				return query.explain(req, err)
			}
			if resp.GetVerdict() == nil && (req.GetOrganizationTier() != "" || req.GetRenewsOn() > 0) {
				return errors.New("--organization: the node is too old to accept a plan: upgrade it, or remove --tier, --limit and --renews-on")
			}
			out := keyOf(resp)
			if reset {
				r, err := admin.Reset(cmd.Context(), resetRequest(req))
				if err != nil {
					return explainSubject(req.GetTier(), err)
				}
				out.Reset, out.Forgotten, out.UnverifiedFound = new(r.GetFound()), forgottenOf(r), r.GetUnverifiedFound()
				out.resetLine = resetLine(r)
			}
			return flags.output.print(cmd.OutOrStdout(), out, out.print)
		}),
	}
	flags.addForOperators(cmd)
	query.add(cmd)
	cmd.Flags().BoolVar(&reset, "reset", false, "after showing the key, reset its usage so that its full limit is available")
	return cmd
}

// inspectFlags say whom to inspect, and with which plan if the nodes know none.
type inspectFlags struct {
	subject  keyFlags
	tier     tierFlags
	renewsOn uint32
}

func (f *inspectFlags) add(cmd *cobra.Command) {
	f.tier.add(cmd)
	f.subject.add(cmd)
	cmd.Flags().Uint32Var(&f.renewsOn, "renews-on", 0, "billing `day` of an organization whose plan no node knows, from 1 to 31 (default the day on which its monthly count ends)")
}

func (f *inspectFlags) read(cmd *cobra.Command) (*adminv1.InspectRequest, error) {
	req, err := f.subject.read(cmd)
	if err != nil {
		return nil, err
	}
	tier, err := f.tier.text()
	if err != nil {
		return nil, err
	}
	if req.GetTier() == policy.OrganizationTier {
		req.OrganizationTier = tier
	} else {
		req.Tier = tier
	}
	req.RenewsOn, req.WithRecentDenials, req.AllowUnknownCounts = f.renewsOn, true, true
	return req, checkRenewsOn(cmd, f.renewsOn)
}

// explain makes the node's error name the flag that caused it.
func (f *inspectFlags) explain(req *adminv1.InspectRequest, err error) error {
	if e := invalidField(err, "organization_tier"); e != nil {
		e.field, e.flag = "tier", "--tier"
	}
	return f.tier.rename(explainSubject(req.GetTier(), err))
}

// print writes k to w as text, in lines of at most lineWidth columns where the content allows.
func (k keyJSON) print(w io.Writer) {
	printVerdict(w, k.Verdict)
	printPlan(w, k)
	if !k.CountsUnknown {
		printPlacement(w, k)
		printWindows(w, k)
	}
	printOtherCount(w, "organization "+k.MemberOf, k.MemberOfUsage)
	if u := k.UnverifiedUsage; u != nil {
		printOtherCount(w, "separate count while the key is unverified (hash "+shortHash(u.Identity)+")", u)
	}
	if !k.CountsUnknown {
		printHistory(w, k)
		printLeases(w, k)
	}
	if k.resetLine != "" {
		fmt.Fprintf(w, "\n%s\n", k.resetLine)
	}
}

// printPlan writes the lines that say who k is, and which plan it has.
func printPlan(w io.Writer, k keyJSON) {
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
	if len(k.Quota) > 0 {
		printWrapped(w, "quota      ", quotaText(k.Quota))
	}
	if k.RenewsOn > 0 {
		printWrapped(w, "renews on  ", renewalText(k.RenewsOn))
	}
	if k.LookedUp {
		printWrapped(w, "lookup     ", cmp.Or(k.LookupProblem, "your application responded just now"))
	}
	for _, note := range k.LookupNotes {
		printWrapped(w, "           ", note)
	}
}

func printPlacement(w io.Writer, k keyJSON) {
	copies := cmp.Or(strings.Join(k.Copies, ", "), "none: no other node has a copy of these counts")
	waits := textUnless(k.Permitted, ". This node can't decide right now, so requests wait")
	printWrapped(w, "held by    ", fmt.Sprintf("%s, partition %d, generation %s%s", dash(k.Holder), k.Partition, dash(k.Generation), waits))
	printWrapped(w, "replicas   ", copies)
	printWrapped(w, "exactness  ", dash(explainExactness(k.Exactness, millis(k.WarmUpMS), time.Now())))
}

// memberLine returns the text for the line "member of" of inspect.
func memberLine(k keyJSON) string {
	name := k.MemberOf + textUnless(k.MemberOfName == "", " ("+k.MemberOfName+")")
	if k.OrganizationOnly {
		return name + ". This key has no limits of its own. The tier, usage and runs below are those of the whole organization"
	}
	return name + textUnless(k.MemberOfRenewsOn == 0, ", which renews on "+renewalText(k.MemberOfRenewsOn)) +
		". Its limits apply too" + textUnless(k.MemberOfUsage != nil, ". To see them, use --organization instead of --key")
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

// runs returns how many leases hold a slot, and how many units the others reserve.
func (k keyJSON) runs() (runs int, reserved uint64) {
	for _, l := range k.Leases {
		if l.WithoutSlot {
			reserved += uint64(l.RequestCost)
		} else {
			runs++
		}
	}
	return runs, reserved
}

// printLeases writes how many runs hold a slot of the key and what is reserved, and a table of the first maxPrintedLeases of
// k.Leases, which must have the oldest first. For an unknown key without runs it writes nothing of runs.
func printLeases(w io.Writer, k keyJSON) {
	runs, reserved := k.runs()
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
