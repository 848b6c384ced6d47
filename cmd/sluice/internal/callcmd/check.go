package callcmd

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/admin/health"
)

// NewCheck returns the command `sluice check`.
func NewCheck() *cobra.Command {
	var (
		flags   cli.NodeFlags
		tier    cli.TierFlags
		keys    cli.TextsValue
		shared  string // organization
		meters  meterUnits
		cost    = costValue{units: 1, meters: &meters}
		explain bool
	)
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check a request against the limits of a key, and count it",
		Long: `Check calls a node to decide whether a request is allowed. An allowed request is counted.

You can give several keys, or a key and its organization. The request is then allowed only if it
is within the limits of every key. A denied request is not counted for any key.

A key that has no limits of its own counts for its organization, even without --organization.

A meter is an extra counter, such as for tokens. To count units on a meter, use --meter or
--cost '1;tokens=2000'. To count only the meters and skip the request limits, add --cost 0.

When Sluice starts without saved counts, the output says "warming up" until the key's longest
window has passed. Limits are enforced during that time. With -o json, the exactness of these
decisions is "degraded".

The exit code is 0 if the request is allowed, 1 if it is denied, and 2 on an error.
To keep the key out of the process list, set SLUICE_KEY instead of --key.`,
		Example: `  sluice check --key sk_live_abc
  sluice check --key sk_live_abc --tier pro --cost 5 --explain
  sluice check --key sk_live_abc --limit 60/1m,1000/1h
  sluice check --key sk_live_abc --meter tokens=2000
  sluice check --key sk_live_abc --organization acme
  sluice check --key sk_live_abc --tier pro --key ip:203.0.113.7 --tier address
  sluice check --key sk_live_abc --cost 0 -o json      # peek without counting`,
		Args: cli.OnlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			tiers, err := tier.Each(max(1, len(keys)))
			if err != nil {
				return err
			}
			text := flags.Output.Format == "text" // needs the windows for warmUpOf
			var requests []client.CheckRequest
			add := func(key, tier string) {
				requests = append(requests, client.CheckRequest{Key: key, Tier: tier, Cost: &cost.units, Meters: client.MetersOf(meters), Explain: explain || text})
			}
			for i, key := range keys {
				if err := cli.CheckKeyFlag(key); err != nil {
					return err
				}
				add(key, tiers[i])
			}
			if shared != "" {
				add(shared, policy.OrganizationTier)
			}
			c, err := flags.NewClient(cmd.Context(), slog.DiscardHandler) // a log line would repeat the error that is printed
			if err != nil {
				return err
			}
			defer c.Close()
			if len(requests) > 1 {
				return checkAll(cmd, c, &flags, &tier, requests, explain)
			}
			req := append(requests, client.CheckRequest{})[0] // without a key the error names the flag
			d, err := c.Check(cmd.Context(), req)
			if err != nil {
				return cli.ExplainTier(req.Tier, tier.Rename(flags.ExplainClient(err)))
			}
			now := time.Now()
			err = flags.Output.Print(cmd.OutOrStdout(), toJSON(d, now), func(w io.Writer) { printDecision(w, d, explain, now) })
			return cmp.Or(err, exitUnless(d.Allowed))
		},
	}
	flags.AddForGateways(cmd)
	tier.Add(cmd)
	f := cmd.Flags()
	f.Var(&keys, "key", "API key to count the request against (repeatable)")
	f.StringVar(&shared, "organization", "", "also count the request against this organization: its `name` in the policy, or its ID in your application")
	f.Var(&cost, "cost", "cost of the request in `units`; 0 shows the decision without counting")
	meters.addFlag(cmd, "units to count on a meter")
	f.BoolVar(&explain, "explain", false, "show the usage of each window")
	return cmd
}

// exitUnless returns nil for a request that is allowed, and for one that is denied the error that ends the program with cli.ExitDenied.
func exitUnless(allowed bool) error {
	if allowed {
		return nil
	}
	return cli.ExitError(cli.ExitDenied)
}

// DecisionJSON is a decision as -o json prints it, named as in the API.
type DecisionJSON struct {
	Allowed      bool         `json:"allowed"`
	Limit        uint32       `json:"limit"`
	Remaining    uint32       `json:"remaining"`
	ResetUnix    int64        `json:"reset_unix"`
	ResetAfterMS int64        `json:"reset_after_ms"`
	RetryAfterMS int64        `json:"retry_after_ms,omitempty"`
	Reason       string       `json:"reason,omitempty"`
	Exactness    string       `json:"exactness"`
	Windows      []windowJSON `json:"windows,omitempty"`

	Meters   map[string]meterJSON `json:"meters,omitempty"`
	DeniedBy string               `json:"denied_by,omitempty"`
	Subject  string               `json:"subject,omitempty"` // "key" or "organization"

	CalendarReset     bool  `json:"calendar_reset,omitempty"`
	EarlyRetryAfterMS int64 `json:"early_retry_after_ms,omitempty"`
	ResetOffset       *int  `json:"reset_offset,omitempty"`
	dryRunJSON
}

// windowJSON is one window of a DecisionJSON.
type windowJSON struct {
	Limit        uint32 `json:"limit"`
	PerMS        int64  `json:"per_ms"`
	Used         uint32 `json:"used"`
	Remaining    uint32 `json:"remaining"`
	ResetAfterMS int64  `json:"reset_after_ms"`
	RetryAfterMS int64  `json:"retry_after_ms,omitempty"`
	Calendar     string `json:"calendar,omitempty"`
	EndsUnix     int64  `json:"ends_unix,omitempty"`
	EndsOffset   int    `json:"ends_offset,omitempty"`
	cli.KindJSON
}

// toJSON returns d as -o json prints it. now is the time of the decision, from which reset_unix is computed and
// rounded up to a second, unless it is the end of a period.
func toJSON(d client.Decision, now time.Time) DecisionJSON {
	out := DecisionJSON{
		Allowed: d.Allowed, Limit: d.Limit, Remaining: d.Remaining,
		ResetUnix:    now.Add(d.Reset + time.Second - 1).Unix(),
		ResetAfterMS: d.Reset.Milliseconds(), RetryAfterMS: d.RetryAfter.Milliseconds(),
		Exactness: d.Exactness.String(), Windows: windowsToJSON(d.Windows), Meters: metersToJSON(d), DeniedBy: d.DeniedBy,
		dryRunJSON: dryRunOf(d.WouldDeny), EarlyRetryAfterMS: d.EarlyRetryAfter.Milliseconds(),
	}
	switch _, offset := d.ResetAt.Zone(); {
	case d.ResetAt.IsZero():
	case d.ResetAt.Location() == time.UTC:
		out.ResetUnix, out.CalendarReset = d.ResetAt.Unix(), true
	default:
		out.ResetUnix, out.ResetOffset = d.ResetAt.Unix(), &offset
	}
	if !d.Allowed {
		out.Reason, out.Subject = d.Reason.String(), subjectName(d.Subject)
	}
	return out
}

// windowsToJSON returns windows as -o json prints them, or nil if there are none.
func windowsToJSON(windows []client.WindowState) (out []windowJSON) {
	for _, w := range windows {
		one := windowJSON{
			Limit: w.Limit, PerMS: w.Per.Milliseconds(), Used: w.Used, Remaining: w.Remaining,
			ResetAfterMS: w.Reset.Milliseconds(), RetryAfterMS: w.RetryAfter.Milliseconds(), KindJSON: cli.KindToJSON(kindOf(w)),
		}
		if w.Calendar != client.Sliding {
			one.Calendar = w.Calendar.String()
		}
		if !w.EndsAt.IsZero() {
			one.EndsUnix = w.EndsAt.Unix()
			_, one.EndsOffset = w.EndsAt.Zone()
		}
		out = append(out, one)
	}
	return out
}

// printDecision writes d to w as text. now is the time of the decision. explain is --explain.
func printDecision(w io.Writer, d client.Decision, explain bool, now time.Time) {
	fmt.Fprintln(w, verdict(d.Allowed, d.Reason)+deniedBy(d)+causeText(d.Subject)+dryRunText(d.WouldDeny))
	if d.Reason == client.LookupPending {
		printLookupPending(w, d.RetryAfter)
		return
	}
	rows := [][]string{{"remaining", remainingText(d)}}
	for _, name := range meterNames(d) {
		rows = append(rows, []string{name, meterText(d.Meters[name])})
	}
	if d.Reset > 0 {
		at := cli.ClockTime(now.Add(d.Reset), now)
		if !d.ResetAt.IsZero() {
			at = boundaryText(d.ResetAt)
		}
		rows = append(rows, []string{"reset", fmt.Sprintf("in %v, at %s", health.Wait(d.Reset), at)})
	}
	if d.RetryAfter > 0 {
		rows = append(rows, []string{"retry after", health.Wait(d.RetryAfter)})
	}
	if d.EarlyRetryAfter > 0 {
		rows = append(rows, []string{"try after", health.Wait(d.EarlyRetryAfter) + ", because only open reservations are in the way"})
	}
	if d.Exactness == client.Exact {
		cli.PrintTable(w, "", rows)
	} else { // the explanation is wrapped within the second column
		lines := strings.TrimSuffix(cli.Table("", append(rows, []string{"exactness", "-"})), "-\n")
		last := strings.LastIndexByte(lines, '\n') + 1
		fmt.Fprint(w, lines[:last])
		cli.PrintWrapped(w, lines[last:], cli.ExplainExactness(d.Exactness.String(), warmUpOf(d), now))
	}
	if windows := windowRows(d, explain); len(windows) > 0 {
		fmt.Fprintln(w)
		cli.PrintTable(w, "", slices.Insert(windows, 0, []string{"window", "used", "remaining", "resets in"}))
	}
}

// remainingText returns what is left of the tier's own windows.
func remainingText(d client.Decision) string {
	switch {
	case d.Limit > 0:
		return fmt.Sprintf("%d of %d", d.Remaining, d.Limit)
	case slices.Contains([]client.Reason{client.KeyUnknown, client.KeyRevoked, client.LookupPending}, d.Reason):
		return "-" // there is no tier
	}
	return notLimited
}

// boundaryText returns the end of a period, with seconds unless they are zero.
func boundaryText(at time.Time) string {
	if at.Second() != 0 {
		return at.UTC().Format(time.DateTime + " UTC")
	}
	_, offset := at.Zone()
	return health.LocalDate(at.Unix(), int32(offset))
}

// printLookupPending explains a denial for the reason LookupPending, which has no limits to show.
func printLookupPending(w io.Writer, retryAfter time.Duration) {
	cli.PrintWrapped(w, "", "The lookup of this key in your application is still running, or has failed. "+
		"Nothing was counted. If this persists, run sluice status or sluice policy check --key to see the cause.")
	fmt.Fprintf(w, "retry after %v\n", health.Wait(retryAfter))
}

// windowRows returns a row for each window of d, first of the tier and then of meters, without a heading. The cells are the
// window, what is used, what remains, and how long until that grows. Without explain it returns nil, unless a limit denied a request with meters.
func windowRows(d client.Decision, explain bool) (rows [][]string) {
	if !explain && d.DeniedBy == "" {
		return nil
	}
	add := func(meter string, windows []client.WindowState) {
		for _, w := range windows {
			rows = append(rows, []string{cli.MeterWindowText(meter, policyWindow(w), kindOf(w)), fmt.Sprint(w.Used), fmt.Sprint(w.Remaining), health.Wait(w.Reset)})
		}
	}
	add("", d.Windows)
	for _, name := range meterNames(d) {
		add(name, d.Meters[name].Windows)
	}
	return rows
}

// policyWindow returns w as the policy has it, where calendar windows have periods of their own.
func policyWindow(w client.WindowState) limiter.Window {
	switch w.Calendar {
	case client.CalendarDay:
		w.Per = limiter.CalendarDay
	case client.CalendarMonth:
		w.Per = limiter.CalendarMonth
	default:
	}
	return limiter.Window{Limit: w.Limit, Per: w.Per}
}

func kindOf(w client.WindowState) limiter.Kind {
	return limiter.Kind{Refill: limiter.Rate(w.Refill), Fixed: w.Fixed}
}

// verdict returns "allowed", or "denied" with the reason in words.
func verdict(allowed bool, reason client.Reason) string {
	if allowed {
		return "allowed"
	}
	return "denied: " + health.Reason(reason.String())
}

// subjectName returns the cause of a denial as -o json prints it, or "" if the node doesn't say.
func subjectName(s client.Subject) string {
	return map[client.Subject]string{client.KeySubject: "key", client.OrganizationSubject: "organization"}[s]
}

// causeText returns the end of a denial's first line if an organization is the cause, and otherwise "".
func causeText(s client.Subject) string {
	return cli.TextUnless(s != client.OrganizationSubject, ", because of the organization")
}
