package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/admin/health"
)

// allJSON is the decision about several keys as `check -o json` prints it, named as in the API.
type allJSON struct {
	Allowed      bool           `json:"allowed"`
	RetryAfterMS int64          `json:"retry_after_ms,omitempty"`
	Decisions    []decisionJSON `json:"decisions"` // in the order of the keys, the organization last
}

// checkAll asks c whether one request may pass that counts for the keys of all requests, and prints the answer. The request is
// counted for all keys or for none. There may be 1 to 8 requests. flags gives the output format. The caller closes c. The error
// is exitError(exitDenied) after a denial. Any other error is not yet printed.
func checkAll(cmd *cobra.Command, c *client.Client, flags *nodeFlags, tier *tierFlags, requests []client.CheckRequest, explain bool) error {
	d, err := c.CheckAll(cmd.Context(), requests...)
	if err != nil {
		return explainRequest(requests, tier.rename(flags.explainClient(err)))
	}
	out := allJSON{Allowed: d.Allowed, RetryAfterMS: d.RetryAfter.Milliseconds()}
	now := time.Now()
	for _, one := range d.Each {
		out.Decisions = append(out.Decisions, toJSON(one, now))
	}
	err = flags.output.print(cmd.OutOrStdout(), out, func(w io.Writer) { printAll(w, requests, d, explain, now) })
	return cmp.Or(err, exitUnless(d.Allowed))
}

// nameOf returns how the output names a request: by its place, as it must not show the key.
func nameOf(requests []client.CheckRequest, i int) string {
	if r := requests[i]; r.Tier == policy.OrganizationTier {
		return "organization " + r.Key
	}
	return fmt.Sprintf("key %d", i+1)
}

// explainRequest makes a result of explainClient say which of several requests it is about, as in
// "--tier of key 2: ...". It changes and returns err.
func explainRequest(requests []client.CheckRequest, err error) error {
	e, ok := errors.AsType[*fieldError](err)
	if !ok || e.item < 0 || e.item >= len(requests) || e.field == "meters" { // all requests have the same meters
		return err
	}
	for i := range requests { // the problem may name another request
		e.problem = strings.ReplaceAll(e.problem, fmt.Sprintf("checks[%d]", i), nameOf(requests, i))
	}
	e.flag += " of " + nameOf(requests, e.item)
	return explainTier(requests[e.item].Tier, err)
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
		rows = append(rows, []string{name, verdict(one.Allowed, one.Reason) + deniedBy(one), fmt.Sprintf("%d of %d", one.Remaining, one.Limit), health.Wait(one.Reset)})
		for _, meter := range meterNames(one) {
			rows = append(rows, []string{"  " + meter, "", meterText(one.Meters[meter]), health.Wait(one.Meters[meter].Reset)})
		}
		for _, row := range windowRows(one, explain) {
			windows = append(windows, append([]string{name}, row...))
		}
		exactness = max(exactness, one.Exactness)
	}
	fmt.Fprint(w, "\n", table("", rows))
	if len(windows) > 1 {
		fmt.Fprint(w, "\n", table("", windows))
	}
	if exactness != client.Exact {
		fmt.Fprintln(w)
		printWrapped(w, "exactness  ", explainExactness(exactness.String(), warmUpOf(d.Each...), now))
	}
}
