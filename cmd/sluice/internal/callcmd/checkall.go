package callcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server/admin/health"
)

// AllJSON is the decision about several keys as `check -o json` prints it, named as in the API.
type AllJSON struct {
	Allowed      bool           `json:"allowed"`
	RetryAfterMS int64          `json:"retry_after_ms,omitempty"`
	Decisions    []DecisionJSON `json:"decisions"` // in the order of the keys, the organization last
}

// checkAll asks c whether one request may pass that counts for the keys of all requests, and prints the answer. The request is
// counted for all keys or for none. There may be 1 to 8 requests. flags gives the output format. The caller closes c. The error
// is cli.ExitError(cli.ExitDenied) after a denial. Any other error is not yet printed.
func checkAll(cmd *cobra.Command, c *client.Client, flags *cli.NodeFlags, tier *cli.TierFlags, requests []client.CheckRequest, explain bool) error {
	d, err := c.CheckAll(cmd.Context(), requests...)
	if err != nil {
		return explainRequest(requests, tier.Rename(flags.ExplainClient(err)))
	}
	out := AllJSON{Allowed: d.Allowed, RetryAfterMS: d.RetryAfter.Milliseconds()}
	now := time.Now()
	for _, one := range d.Each {
		out.Decisions = append(out.Decisions, toJSON(one, now))
	}
	err = flags.Output.Print(cmd.OutOrStdout(), out, func(w io.Writer) { printAll(w, requests, d, explain, now) })
	return cmp.Or(err, exitUnless(d.Allowed))
}

// nameOf returns how the output names a request: by its place, as it must not show the key.
func nameOf(requests []client.CheckRequest, i int) string {
	if r := requests[i]; r.Tier == policy.OrganizationTier {
		return "organization " + r.Key
	}
	return fmt.Sprintf("key %d", i+1)
}

// explainRequest makes a result of ExplainClient say which of several requests it is about, as in
// "--tier of key 2: ...". It changes and returns err.
func explainRequest(requests []client.CheckRequest, err error) error {
	e, ok := errors.AsType[*cli.FieldError](err)
	if !ok || e.Item < 0 || e.Item >= len(requests) || e.Field == "meters" { // all requests have the same meters
		return err
	}
	for i := range requests { // the problem may name another request
		e.Problem = strings.ReplaceAll(e.Problem, fmt.Sprintf("checks[%d]", i), nameOf(requests, i))
	}
	e.Flag += " of " + nameOf(requests, e.Item)
	return cli.ExplainTier(requests[e.Item].Tier, err)
}

// printAll writes d, the answer to the requests, to w as text. d.Each must be in the order of requests.
func printAll(w io.Writer, requests []client.CheckRequest, d client.AllDecision, explain bool, now time.Time) {
	fmt.Fprintln(w, verdict(d.Allowed, d.Tightest().Reason)+deniedBy(d.Tightest())+dryRunText(d.Tightest().WouldDeny))
	if d.Tightest().Reason == client.LookupPending {
		printLookupPending(w, d.Tightest().RetryAfter)
		return
	}
	if d.RetryAfter > 0 {
		fmt.Fprintf(w, "retry after %v\n", health.Wait(d.RetryAfter))
	}
	rows := [][]string{{"", "decision", "remaining", "resets in"}}
	windows := [][]string{{"", "window", "used", "remaining", "resets in"}}
	exactness := client.Exact
	for i, one := range d.Each {
		name := nameOf(requests, i)
		rows = append(rows, []string{name, verdict(one.Allowed, one.Reason) + deniedBy(one), remainingText(one), health.Wait(one.Reset)})
		for _, meter := range meterNames(one) {
			rows = append(rows, []string{"  " + meter, "", meterText(one.Meters[meter]), health.Wait(one.Meters[meter].Reset)})
		}
		for _, row := range windowRows(one, explain) {
			windows = append(windows, append([]string{name}, row...))
		}
		exactness = max(exactness, one.Exactness)
	}
	fmt.Fprintln(w)
	cli.PrintTable(w, "", rows)
	if len(windows) > 1 {
		fmt.Fprintln(w)
		cli.PrintTable(w, "", windows)
	}
	if exactness != client.Exact {
		fmt.Fprintln(w)
		cli.PrintWrapped(w, "exactness  ", cli.ExplainExactness(exactness.String(), warmUpOf(d.Each...), now))
	}
}
