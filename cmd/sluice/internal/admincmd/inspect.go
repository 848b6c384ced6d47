package admincmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// inspectHelp is the long help of `sluice inspect`.
const inspectHelp = `Inspect says whether a request would pass now. If not, it says which limit of the key or its
organization denies the request, and until when. It also mentions denials of the last two minutes.

Below that verdict are the usage of each window and meter, the recent requests and the in-flight
runs. Inspect also shows the key's leader ("held by"), and whether the counts are exact. Inspect
doesn't count as a request. It lists the 50 oldest runs, and -o json lists all runs.

If the policy gives the key a tier, inspect shows that tier. For other keys, it uses --tier
or --limit. Without these flags, it uses the tier of the key's latest request, which nodes remember
for one to two minutes. After that, inspect assumes the default tier and marks it as assumed.

If the policy has key_lookup, inspect shows the status and tier that the nodes are enforcing. It
also looks the key up in your application, and reports a difference or a failed lookup.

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

` + alsoHelp + `

To keep the key out of the process list, use --key - or set SLUICE_KEY.

The exit code is 0 if the key was shown, whatever the verdict, and 2 on an error. Passing a name,
a hash or an organization's ID as --key is an error.`

// NewInspect returns the command `sluice inspect`.
func NewInspect() *cobra.Command {
	var (
		flags cli.NodeFlags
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
  sluice inspect --also item --by customer --by path=42 --organization acme
  pass show api/key | sluice inspect --key - --admin 10.0.0.2:7090
  sluice inspect --key sk_live_abc --reset            # show the key, then reset its usage`,
		Args: cli.OnlyFlags,
		RunE: flags.WithAdmin(func(cmd *cobra.Command, _ []string, admin adminv1.AdminServiceClient) error {
			req, err := query.read(cmd, admin)
			if err != nil {
				return err
			}
			resp, err := admin.Inspect(cmd.Context(), req)
			if err != nil {
				return query.explain(req, err)
			}
			if query.also.isSet() {
				resp.Verdict = query.also.owners.correct(resp)
				if v := resp.GetVerdict(); v != nil && query.also.dayUnknown && resp.GetRenewsOn() > 0 {
					v.Sentences = append(v.Sentences, "No node knows the customer's billing day, so the month may end on another day. To name it, pass --renews-on.")
				}
			} else if err, v := cli.CheckAddressKey(req.GetKey()), resp.GetVerdict(); err != nil && v != nil {
				v.Sentences = append(v.Sentences, "Unless your own code sends this key, it has no requests: "+err.Error()+".")
			}
			out := keyOf(resp)
			if reset {
				r, err := admin.Reset(cmd.Context(), resetRequest(req))
				if err != nil {
					return cli.ExplainSubject(req.GetTier(), err)
				}
				out.Reset, out.Forgotten, out.UnverifiedFound = new(r.GetFound()), forgottenOf(r), r.GetUnverifiedFound()
				out.resetLine = resetLine(r)
			}
			return flags.Output.Print(cmd.OutOrStdout(), out, out.print)
		}),
	}
	flags.AddForOperators(cmd)
	query.add(cmd)
	cmd.Flags().BoolVar(&reset, "reset", false, "after showing the key, reset its usage so that its full limit is available")
	return cmd
}

// inspectFlags say whom to inspect, and with which plan if the nodes know none.
type inspectFlags struct {
	subject  cli.KeyFlags
	tier     cli.TierFlags
	also     alsoFlags
	renewsOn uint32
}

func (f *inspectFlags) add(cmd *cobra.Command) {
	f.tier.Add(cmd)
	f.subject.Add(cmd)
	f.also.add(cmd)
	cmd.Flags().Uint32Var(&f.renewsOn, "renews-on", 0, "billing `day` of an organization whose plan no node knows, from 1 to 31 (default the day on which its monthly count ends)")
}

func (f *inspectFlags) read(cmd *cobra.Command, admin adminv1.AdminServiceClient) (*adminv1.InspectRequest, error) {
	tier, err := f.tier.Text()
	switch {
	case err != nil:
		return nil, err
	case f.also.isSet() && tier != "":
		return nil, errors.New("--also: already names the tier: remove --tier and --limit")
	case f.also.isSet():
		if err := checkRenewsOn(cmd, f.renewsOn); err != nil {
			return nil, err
		}
		return f.also.read(cmd, &f.subject, admin, f.renewsOn)
	}
	req, err := f.subject.Read(cmd)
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
	if e := cli.InvalidField(err, "organization_tier"); e != nil {
		e.Field, e.Flag = "tier", "--tier"
	}
	return f.also.explain(f.tier.Rename(cli.ExplainSubject(req.GetTier(), err)))
}

// print writes k to w as text, in lines of at most cli.LineWidth columns where the content allows.
func (k KeyJSON) print(w io.Writer) {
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
func printPlan(w io.Writer, k KeyJSON) {
	if name := k.label(); name != "" {
		cli.PrintWrapped(w, "name       ", name)
	}
	cli.PrintWrapped(w, "identity   ", cmp.Or(k.Identity, "unknown until the key's next request"))
	if k.SHA256 != "" {
		cli.PrintWrapped(w, "sha256     ", k.SHA256)
	}
	if k.MemberOf != "" {
		cli.PrintWrapped(w, "member of  ", memberLine(k))
	}
	cli.PrintWrapped(w, "tier       ", tierLine(k))
	if len(k.Quota) > 0 {
		cli.PrintWrapped(w, "quota      ", quotaText(k.Quota))
	}
	if k.RenewsOn > 0 {
		cli.PrintWrapped(w, "renews on  ", cli.RenewalText(k.RenewsOn))
	}
	if k.LookedUp {
		cli.PrintWrapped(w, "lookup     ", cmp.Or(k.LookupProblem, "your application responded just now"))
	}
	for _, note := range k.LookupNotes {
		cli.PrintWrapped(w, "           ", note)
	}
}

func printPlacement(w io.Writer, k KeyJSON) {
	copies := cmp.Or(strings.Join(k.Copies, ", "), "none: no other node has a copy of these counts")
	waits := cli.TextUnless(k.Permitted, ". This node can't decide right now, so requests wait")
	cli.PrintWrapped(w, "held by    ", fmt.Sprintf("%s, partition %d, generation %s%s", cli.Dash(k.Holder), k.Partition, cli.Dash(k.Generation), waits))
	cli.PrintWrapped(w, "replicas   ", copies)
	cli.PrintWrapped(w, "exactness  ", cli.Dash(cli.ExplainExactness(k.Exactness, cli.Millis(k.WarmUpMS), time.Now())))
}

// memberLine returns the text for the line "member of" of inspect.
func memberLine(k KeyJSON) string {
	name := k.MemberOf + cli.TextUnless(k.MemberOfName == "", " ("+k.MemberOfName+")")
	if k.OrganizationOnly {
		return name + ". This key has no limits of its own. The tier, usage and runs below are those of the whole organization"
	}
	return name + cli.TextUnless(k.MemberOfRenewsOn == 0, ", which renews on "+cli.RenewalText(k.MemberOfRenewsOn)) +
		". Its limits apply too" + cli.TextUnless(k.MemberOfUsage != nil, ". To see them, use --organization instead of --key")
}

// tierLine returns the text for the line "tier" of inspect, without label and line break: the tier of the key, and why requests
// are denied if the key is not active.
func tierLine(k KeyJSON) string {
	tier := k.Tier + cli.TextUnless(!k.OwnLimits, cli.WithOwnLimits)
	if k.LookupProblem != "" {
		return unconfirmedTierLine(k)
	}
	switch k.Status {
	case "active":
		return tier + cli.TextUnless(!k.Shadow, cli.AsShadow) + cli.TextUnless(k.Database == nil, " (the database differs: see below)") +
			cli.TextUnless(!k.Assumed, " (assumed, because the key has no recent request. To see another tier, pass --tier or --limit)")
	case "":
		return "unknown until the key's next request. To see its tier and name now, pass --key"
	case "unknown":
		if k.LookedUp {
			return "none: your application doesn't know this key" + cli.TextUnless(!k.allDenied(), ", so all its requests are denied")
		}
		return "none: the policy doesn't list this key, so all its requests are denied"
	}
	return cmp.Or(tier, "none") + deniedAs(k)
}

// unconfirmedTierLine is tierLine for a key about which the application has not just answered.
func unconfirmedTierLine(k KeyJSON) string {
	line := "not known"
	if k.Tier != "" {
		line = k.Tier + cli.TextUnless(!k.Shadow, cli.AsShadow) + " (not confirmed)"
	}
	return line + cli.TextUnless(k.Status == "" || k.Status == "active", deniedAs(k))
}

// deniedAs returns the end of the tier line for a key or organization that is suspended or revoked.
func deniedAs(k KeyJSON) string {
	if k.Organization != "" {
		return ", but the organization is " + k.Status + cli.TextUnless(!k.allDenied(), ": all requests from its keys are denied")
	}
	return fmt.Sprintf(", but the key%s is %s", cli.TextUnless(k.MemberOf == "", " or its organization"), k.Status) +
		cli.TextUnless(!k.allDenied(), ": all its requests are denied")
}

// allDenied reports whether a status other than active holds everywhere. A cache may have an older one.
func (k KeyJSON) allDenied() bool { return !k.LookedUp || k.DeniedEverywhere }

// maxPrintedLeases is how many leases of a key the text has. A tier may allow tens of thousands.
const maxPrintedLeases = 50

// runs returns how many leases hold a slot, and how many units the others reserve.
func (k KeyJSON) runs() (runs int, reserved uint64) {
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
func printLeases(w io.Writer, k KeyJSON) {
	runs, reserved := k.runs()
	switch {
	case k.Status == "unknown" && runs == 0:
	case k.Tier == "":
		fmt.Fprintf(w, "\nruns: %d\n", runs)
	case k.UnlimitedRuns && k.hasSecondCount():
		fmt.Fprintf(w, "\nruns: %d, %s\n", runs, k.unlimitedText())
	case k.UnlimitedRuns:
		fmt.Fprintf(w, "\nruns: %d, without a limit\n", runs)
	case k.Concurrent == 0 && runs == 0:
		fmt.Fprint(w, "\nruns: none, because the tier doesn't allow any\n")
	default:
		fmt.Fprintf(w, "\nruns: %d of %d\n", runs, k.Concurrent)
	}
	if n := len(k.Leases) - runs; n > 0 {
		fmt.Fprintf(w, "reservations: %d%s\n", n, cli.TextUnless(reserved == 0, fmt.Sprintf(" (%d units)", reserved)))
	}
	shown := k.Leases[:min(maxPrintedLeases, len(k.Leases))]
	printLeaseTable(w, "  ", shown)
	if more := len(k.Leases) - len(shown); more > 0 {
		fmt.Fprintf(w, "  … and %d newer leases (-o json lists all)\n", more)
	}
}
