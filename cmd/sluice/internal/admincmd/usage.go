package admincmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/usagecsv"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/proto/rpcerror"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// NewUsage returns the command `sluice usage`.
func NewUsage() *cobra.Command {
	cmd := &cobra.Command{
		Use: "usage", Short: "Read, import, correct or accept how much of a quota customers have used",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return errors.New("usage needs the subcommand get, set or accept, as in: sluice usage set --organization org_17 --used 42000. To see one customer's usage, run sluice inspect")
			}
			return cmd.Help()
		},
	}
	cmd.AddCommand(newUsageGet(), newUsageSet(), newUsageAccept())
	return cmd
}

// usageSetFlags are the flags of `sluice usage set`.
type usageSetFlags struct {
	cli.NodeFlags
	of                        cli.KeyFlags
	also                      alsoFlags
	file, meter, period, tier string
	used, renewsOn            uint32
	dryRun                    bool
}

const usageSetHelp = `Set replaces the count of a monthly or daily quota, for one organization or key, or for each row of
a CSV file. Use it to move to Sluice in the middle of a month, or to correct a count. The count may
be above the quota. Repeating the command is harmless, except that it replaces whatever was counted
in the meantime.

It sets the current month if the tier has a calendar_month window for the count, and otherwise the
current day. Sliding windows and leases don't change. The new count includes what runs in progress
have reserved. Such a run doesn't lower the count when it ends, but adds what it used beyond its
reservation.

The tier and billing day come from the policy or from your application's key lookups. If Sluice
knows them, it ignores --tier and --renews-on, and tells you if they differ. For an organization
that Sluice doesn't know yet, --tier is required, and for a month also --renews-on.

With --renews-on, the count is for the month that ends on that day. To correct a wrong billing day,
set each of the customer's counts again with the right one. Like a reset, a count that is set during
a network partition may miss, or include twice, what the other side has allowed meanwhile.

A file needs a header row with the columns organization (or key, or hash) and used. The columns
meter, period, tier and renews_on are optional, and other columns are ignored. The flags with these
names fill in empty cells and missing columns. Cells are separated by commas, semicolons or tabs. A
file can have up to 1,000,000 rows and 128 MiB. If any row is invalid, nothing is changed. A number
that may have lost digits, such as 4.2E+04, is invalid. So is a thousands separator that could be a
decimal point.

Setting a count doesn't mark it as exact. When all counts are right, run sluice usage accept.

` + alsoHelp + `

The exit code is 0 if every count was set, and otherwise 2.`

// newUsageSet returns the command `sluice usage set`.
func newUsageSet() *cobra.Command {
	var f usageSetFlags
	cmd := &cobra.Command{
		Use:   "set",
		Short: "Set how much of a monthly or daily quota is used",
		Long:  usageSetHelp,
		Example: `  sluice usage set --organization org_17 --used 42000
  sluice usage set --organization org_17 --meter tokens --used 3100000
  sluice usage set --organization org_99 --used 42000 --tier pro --renews-on 17
  sluice usage set --also exports --by customer --by path=42 --organization org_17 --used 1
  pass show api/key | sluice usage set --key - --used 0
  sluice usage set --file usage.csv --dry-run
  psql --csv -f usage.sql | sluice usage set --file -`,
		Args: cli.OnlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.AddForOperators(cmd)
	f.of.Add(cmd)
	f.also.add(cmd)
	flags := cmd.Flags()
	flags.Uint32Var(&f.used, "used", 0, "the new `count`, from 0 to 1,000,000,000 (required, unless it is in --file)")
	flags.StringVar(&f.meter, "meter", "", "set the meter with this `name`, instead of the count of requests")
	flags.StringVar(&f.period, "period", "", "which quota to set: month or day (default month if the tier has a monthly quota, otherwise day)")
	flags.StringVar(&f.tier, "tier", "", "the `name` of the customer's tier, in case Sluice doesn't know it")
	flags.Uint32Var(&f.renewsOn, "renews-on", 0, "the customer's billing `day`, from 1 to 31, in case Sluice doesn't know it")
	flags.StringVar(&f.file, "file", "", "the `path` of a CSV file with the counts, or - to read it from standard input")
	flags.BoolVar(&f.dryRun, "dry-run", false, "validate everything and show what would be set, but change nothing")
	return cmd
}

func (f *usageSetFlags) run(cmd *cobra.Command) error {
	values, err := f.values(cmd)
	if err != nil {
		return err
	}
	fromFile, err := f.readsFile(cmd)
	if err != nil {
		return err
	}
	nodes, err := f.Connect(cmd.Context())
	if err != nil {
		return err
	}
	defer nodes.Close()
	if fromFile {
		return f.setFromFile(cmd, usageClient{nodes}, values)
	}
	return f.setOne(cmd, usageClient{nodes}, values)
}

// values validates the flags that describe a count.
func (f *usageSetFlags) values(cmd *cobra.Command) (usagecsv.Defaults, error) {
	v := usagecsv.Defaults{Meter: f.meter, Tier: f.tier, RenewsOn: f.renewsOn}
	for _, name := range []string{"meter", "period", "tier", "file"} { // an unset shell variable must not select another count
		if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
			return v, fmt.Errorf("--%s: is empty: give it a value, or remove the flag", name)
		}
	}
	if cmd.Flags().Changed("used") {
		v.Used = &f.used
	}
	var err error
	switch v.Calendar, err = usagecsv.ParsePeriod(f.period); {
	case err != nil:
		return v, fmt.Errorf("--period: %w", err)
	case f.used > limiter.MaxLimit:
		return v, fmt.Errorf("--used: must be from 0 to %d", limiter.MaxLimit)
	}
	return v, checkRenewsOn(cmd, f.renewsOn)
}

func checkRenewsOn(cmd *cobra.Command, day uint32) error {
	if cmd.Flags().Changed("renews-on") && (day < 1 || day > limiter.MaxRenewalDay) {
		return fmt.Errorf("--renews-on: must be a day of the month, from 1 to %d", limiter.MaxRenewalDay)
	}
	return nil
}

// readsFile reports whether the counts come from --file. A typed flag wins over a variable.
func (f *usageSetFlags) readsFile(cmd *cobra.Command) (bool, error) {
	flags, subjects := cmd.Flags(), []string{"organization", "key", "hash", "name"}
	typed := func(name string) bool {
		return flags.Changed(name) && len(flags.Lookup(name).Annotations[cli.SetByVariable]) == 0
	}
	switch i := slices.IndexFunc(subjects, typed); {
	case f.also.isSet() && (typed("file") || f.tier != ""):
		return false, errors.New("--also: selects one count and names its tier: remove --file and --tier")
	case f.also.isSet():
		return false, nil
	case i >= 0 && typed("file"):
		return false, fmt.Errorf("--file: can't be combined with --%s: remove one of the two flags", subjects[i])
	case !flags.Changed("file") && !slices.ContainsFunc(subjects, flags.Changed):
		return false, errors.New("--organization: is missing: pass --organization, --key, --name, --hash or --file")
	default:
		return i < 0 && flags.Changed("file"), nil
	}
}

func (f *usageSetFlags) setOne(cmd *cobra.Command, client usageClient, values usagecsv.Defaults) error {
	if values.Used == nil {
		return errors.New("--used: is missing: pass the new count, such as --used 42000")
	}
	count, err := f.selectCount(cmd, client, values)
	if err != nil {
		return err
	}
	// Validating first means that only a failure of the second call leaves the count in doubt.
	change, err := client.setOne(cmd.Context(), count, true)
	if f.also.dayUnknown && change.GetRenewsOn() > 0 {
		return errors.New("--renews-on: is required, because no node knows the customer's billing day. Give 1 if the quota resets on the 1st")
	}
	if err == nil && !f.dryRun {
		if change, err = client.setOne(cmd.Context(), count, false); isTemporary(err) {
			return fmt.Errorf("%w\nThe count may or may not be set. Running the command again is harmless", err)
		}
	}
	if err != nil {
		return err
	}
	return f.printCount(cmd.OutOrStdout(), count, change)
}

// selectCount returns the count that the flags select, with these values.
func (f *usageSetFlags) selectCount(cmd *cobra.Command, client usageClient, values usagecsv.Defaults) (*adminv1.UsageCount, error) {
	count := &adminv1.UsageCount{Used: values.Used, Meter: values.Meter, Calendar: values.Calendar, Tier: values.Tier, RenewsOn: values.RenewsOn}
	if f.also.isSet() {
		item, err := f.also.read(cmd, &f.of, adminv1.NewAdminServiceClient(client.nodes), values.RenewsOn)
		if count.Key = item.GetKey(); item.GetTier() != "" {
			count.Tier, count.RenewsOn = f.also.tier, f.also.renewsOn
		}
		return count, err
	}
	of, err := f.of.Read(cmd)
	if of.GetTier() == policy.OrganizationTier {
		count.Organization = of.GetKey()
	} else {
		count.Key, count.Name, count.Hash = of.GetKey(), of.GetName(), of.GetHash()
	}
	return count, err
}

// usageClient calls UsageAdminService, and words its errors for people.
type usageClient struct{ nodes *cli.NodeConns }

// set returns one result for each count.
func (c usageClient) set(ctx context.Context, counts []*adminv1.UsageCount, validateOnly bool) ([]*adminv1.SetUsageResult, error) {
	resp, err := adminv1.NewUsageAdminServiceClient(c.nodes).SetUsage(ctx, &adminv1.SetUsageRequest{Counts: counts, ValidateOnly: validateOnly})
	if err == nil && len(resp.GetResults()) != len(counts) {
		return nil, fmt.Errorf("the node returned %d results for %d counts", len(resp.GetResults()), len(counts))
	}
	return resp.GetResults(), err
}

func (c usageClient) setOne(ctx context.Context, count *adminv1.UsageCount, validateOnly bool) (*adminv1.UsageChange, error) {
	results, err := c.set(ctx, []*adminv1.UsageCount{count}, validateOnly)
	if err != nil {
		return nil, err
	}
	if results[0].GetError() == nil {
		return results[0].GetChange(), nil
	}
	st := status.FromProto(results[0].GetError())
	if column, problem := invalidColumn(st); column != "" {
		return nil, fmt.Errorf("--%s: %s", strings.ReplaceAll(column, "_", "-"), problem)
	}
	return nil, cli.WithStatus(errors.New(st.Message()), st)
}

// invalidColumn returns the column, which is also the flag, that an error is about, or "".
func invalidColumn(st *status.Status) (column, problem string) {
	pointer, problem := rpcerror.Violation(st)
	if pointer == "/calendar" {
		return usagecsv.Period, problem
	}
	return strings.TrimPrefix(pointer, "/"), problem
}

// isTemporary reports whether a call that failed with err may succeed if it is repeated.
func isTemporary(err error) bool {
	return hasCode(err, codes.Unavailable) || hasCode(err, codes.DeadlineExceeded)
}

// hasCode reports whether err has the gRPC code. If several nodes were called, one of them is enough.
func hasCode(err error, code codes.Code) bool {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return slices.ContainsFunc(joined.Unwrap(), func(err error) bool { return status.Code(err) == code })
	}
	return status.Code(err) == code
}
