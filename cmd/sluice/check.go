package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/address"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/admin/health"
)

// clientFlags say which nodes a command asks over their port for gateways, and how it prints the answer.
type clientFlags struct {
	addr    string
	timeout time.Duration
	output  string
	dial    dialFlags
}

// add defines the flags on cmd.
func (f *clientFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.addr, "addr", "127.0.0.1:7070", "`address` of a node, or several of one cluster, separated by commas")
	cmd.Flags().DurationVar(&f.timeout, "timeout", 2*time.Second, "how long to wait for an answer")
	cmd.Flags().StringVarP(&f.output, "output", "o", "text", "how the answer reads: text or json")
	f.dial.add(cmd.Flags(), "")
}

// connect returns a client as the flags say, with the further options. It returns an error that names the flag if a
// value is wrong. It does not wait for a connection. The caller must close the client.
func (f *clientFlags) connect(more ...client.Option) (*client.Client, error) {
	if f.output != "text" && f.output != "json" {
		return nil, fmt.Errorf("--output: %q is none of text, json", f.output)
	}
	options, err := f.dial.clientOptions(slog.Default())
	if err != nil {
		return nil, err
	}
	if _, err := address.Targets(f.addr, f.dial.target("7070")); err != nil {
		return nil, fmt.Errorf("--addr: %w", err)
	}
	options = append(options, client.WithTimeout(f.timeout))
	return client.New(f.addr, append(options, more...)...)
}

// newCheck returns the command `sluice check`.
func newCheck() *cobra.Command {
	var (
		flags   clientFlags
		tier    tierFlags
		keys    textsValue
		shared  string // organization
		meters  meterUnits
		cost    = costValue{units: 1, meters: &meters}
		explain bool
	)
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Ask whether a request may pass",
		Long: `Check asks a node whether a request may pass, and counts it if it may. With several keys, or
a key and its organization, it passes if all of them allow it, and counts for all or for none.

With --meter, or --cost '1;tokens=2000', it also takes units of meters: all of them, or nothing.
Beside meters --cost 0 leaves the tier's windows out.

It exits with 0 if the request is allowed, 1 if it is denied, 2 if nothing was decided.
A key in SLUICE_KEY does not show in the list of processes.`,
		Example: `  sluice check --key sk_live_abc
  sluice check --key sk_live_abc --tier pro --cost 5 --explain
  sluice check --key sk_live_abc --limit 60/1m,1000/1h
  sluice check --key sk_live_abc --meter tokens=2000
  sluice check --key sk_live_abc --organization acme
  sluice check --key sk_live_abc --tier pro --key ip:203.0.113.7 --tier address
  sluice check --key sk_live_abc --cost 0 -o json      # look, count nothing`,
		Args: onlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			tiers, err := tier.each(max(1, len(keys)))
			if err != nil {
				return err
			}
			var requests []client.CheckRequest
			for i, key := range keys {
				requests = append(requests, client.CheckRequest{Key: key, Tier: tiers[i], Cost: &cost.units, Meters: client.MetersOf(meters), Explain: explain})
			}
			if shared != "" {
				requests = append(requests, client.CheckRequest{Key: shared, Tier: policy.OrganizationTier, Cost: &cost.units, Meters: client.MetersOf(meters), Explain: explain})
			}
			// The error of the check is returned and printed, and a log line would repeat it.
			c, err := flags.connect(client.WithLogger(slog.New(slog.DiscardHandler)))
			if err != nil {
				return err
			}
			defer c.Close()
			if len(requests) > 1 {
				return checkAll(cmd, c, &flags, requests)
			}
			d, err := c.Check(cmd.Context(), append(requests, client.CheckRequest{})[0]) // without a key the error names the flag
			if err != nil {
				return explainOrganization(shared, tier.rename(flags.readable(err)))
			}
			if err := printDecision(cmd.OutOrStdout(), flags.output, d, time.Now()); err != nil {
				return err
			}
			if !d.Allowed {
				return exitError(exitDenied)
			}
			return nil
		},
	}
	flags.add(cmd)
	tier.add(cmd)
	f := cmd.Flags()
	f.Var(&keys, "key", "the API key that the request counts for; several, each with this flag, allow it together or not at all")
	addOrganization(cmd, &shared, "the `name` of an organization in the policy that must allow the request too")
	f.Var(&cost, "cost", "units that the request takes, which meters may follow; 0 looks and counts nothing")
	meters.addFlag(cmd, "that the request takes of a meter")
	f.BoolVar(&explain, "explain", false, "show each window")
	return cmd
}

// readable returns an error of the client as people should read it: without gRPC's code, and with the flag's name in
// place of the request's field. It returns other errors as they are.
func (f *clientFlags) readable(err error) error {
	var e *client.Error
	if !errors.As(err, &e) || e.Message == "" {
		return err
	}
	switch e.GRPC {
	case codes.Unimplemented:
		if strings.Contains(e.Message, "older version") {
			return fmt.Errorf("--addr: %s", e.Message)
		}
		return errOtherPort("--addr", f.addr)
	case codes.Unavailable:
		if problem := address.ConnectProblem(e.Message); problem != "" {
			return errConnect("--addr", f.addr, problem)
		}
		if strings.HasPrefix(e.Message, "DNS has no address for ") {
			return fmt.Errorf("--addr: %s", e.Message)
		}
	}
	return errors.New(withFlag(withCredentials("--addr", e.Message)))
}

// withFlag returns a node's message with the flag's name in place of the request's field, if it begins with one.
func withFlag(message string) string {
	field, problem, ok := strings.Cut(message, ": ")
	if !ok || !strings.HasPrefix(field, "/") {
		return message
	}
	if problem == "no such tier" {
		problem = "the node's policy has no such tier; upper and lower case count"
	}
	if field == "/meters" {
		field = "/meter"
	}
	return "--" + strings.ReplaceAll(strings.TrimSuffix(field[1:], "_id"), "_", "-") + ": " + problem
}

// decisionJSON is a decision as -o json prints it, named as in the API.
type decisionJSON struct {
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
}

// windowJSON is one window of a decisionJSON.
type windowJSON struct {
	Limit        uint32 `json:"limit"`
	PerMS        int64  `json:"per_ms"`
	Used         uint32 `json:"used"`
	Remaining    uint32 `json:"remaining"`
	ResetAfterMS int64  `json:"reset_after_ms"`
	RetryAfterMS int64  `json:"retry_after_ms,omitempty"`
}

// toJSON returns d as -o json prints it. now is the time of the decision, from which reset_unix is computed and
// rounded up to a second.
func toJSON(d client.Decision, now time.Time) decisionJSON {
	out := decisionJSON{
		Allowed: d.Allowed, Limit: d.Limit, Remaining: d.Remaining,
		ResetUnix:    now.Add(d.Reset + time.Second - 1).Unix(),
		ResetAfterMS: d.Reset.Milliseconds(), RetryAfterMS: d.RetryAfter.Milliseconds(),
		Exactness: d.Exactness.String(), Windows: windowsToJSON(d.Windows), Meters: metersToJSON(d), DeniedBy: d.DeniedBy,
	}
	if !d.Allowed {
		out.Reason = d.Reason.String()
	}
	return out
}

func windowsToJSON(windows []client.WindowState) (out []windowJSON) {
	for _, w := range windows {
		out = append(out, windowJSON{
			Limit: w.Limit, PerMS: w.Per.Milliseconds(), Used: w.Used, Remaining: w.Remaining,
			ResetAfterMS: w.Reset.Milliseconds(), RetryAfterMS: w.RetryAfter.Milliseconds(),
		})
	}
	return out
}

// printJSON writes v to w as indented JSON, with a line break at the end.
func printJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// printDecision writes d to w: as JSON if output is "json", else as text. now is the time of the decision.
func printDecision(w io.Writer, output string, d client.Decision, now time.Time) error {
	if output == "json" {
		return printJSON(w, toJSON(d, now))
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, verdict(d.Allowed, d.Reason)+deniedBy(d))
	fmt.Fprintf(t, "remaining\t%d of %d\n", d.Remaining, d.Limit)
	for _, name := range meterNames(d) {
		fmt.Fprintf(t, "%s\t%s\n", name, meterText(d.Meters[name]))
	}
	if d.Reset > 0 {
		fmt.Fprintf(t, "reset\tin %v, at %s\n", health.Wait(d.Reset), clockTime(now.Add(d.Reset), now))
	}
	if d.RetryAfter > 0 {
		fmt.Fprintf(t, "retry after\t%v\n", health.Wait(d.RetryAfter))
	}
	if d.Exactness != client.Exact {
		fmt.Fprintf(t, "exactness\t%s\n", explainExactness(d.Exactness.String()))
	}
	rows := windowRows(d)
	if len(rows) > 0 {
		fmt.Fprint(t, "\nwindow\tused\tremaining\tgrows in\n")
	}
	for _, row := range rows {
		fmt.Fprintln(t, strings.Join(row, "\t"))
	}
	return t.Flush()
}

// windowRows returns a row for each window that d has, of the tier and of meters: the window, what is used, what remains, and when that grows.
func windowRows(d client.Decision) (rows [][]string) {
	add := func(meter string, windows []client.WindowState) {
		for _, w := range windows {
			rows = append(rows, []string{meterWindowText(meter, limiter.Window{Limit: w.Limit, Per: w.Per}), fmt.Sprint(w.Used), fmt.Sprint(w.Remaining), health.Wait(w.Reset)})
		}
	}
	add("", d.Windows)
	for _, name := range meterNames(d) {
		add(name, d.Meters[name].Windows)
	}
	return rows
}

// explainExactness returns the name of an exactness, with an explanation unless it is "exact".
func explainExactness(e string) string {
	switch e {
	case client.Degraded.String():
		return e + ": the history is shorter than the longest window, so earlier requests may not count"
	case client.Recovering.String():
		return e + ": a node failed within the longest window, and its last requests may not count"
	}
	return e
}

// verdict returns "allowed", or "denied" with the reason in words.
func verdict(allowed bool, reason client.Reason) string {
	if allowed {
		return "allowed"
	}
	return "denied: " + health.Reason(reason.String())
}

// clockTime returns when at is, for people: the time of day, with the date before it unless that is the day of now.
func clockTime(at, now time.Time) string {
	if at.Format(time.DateOnly) == now.Format(time.DateOnly) {
		return at.Format(time.TimeOnly)
	}
	return at.Format(time.DateTime)
}
