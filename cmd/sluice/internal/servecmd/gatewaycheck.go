package servecmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/gateway/route/pathmatch"
	"github.com/overten/sluice/limiter"
)

// newGatewayCheck returns the command `sluice gateway check`.
func newGatewayCheck() *cobra.Command {
	return &cobra.Command{
		Use:   "check FILE",
		Short: "Validate a gateway's configuration and show its routes",
		Long: `Check validates a gateway's configuration file and the policy that the file refers to. It shows what
each route costs, which plans can use it, and which fields it inherits from other routes. It warns
about each limit in the policy that no route uses, and prints a sample of each response template. It
doesn't call a node or your application.

If the configuration is invalid, check lists each problem with its line number and exits with 2.
A file that is empty or has only comments is invalid. Check also fails if it can't read the token
or CA file that the policy names for key lookups.

Check fails for a route or a model that nobody can use, for example because every plan has none for
its meter. It also fails for a response template that names something that the policy lacks. A
gateway still starts with such a file, and logs a warning.`,
		Example: `  sluice gateway check gateway.yaml`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("gateway check needs one file, and got %d, as in: sluice gateway check gateway.yaml", len(args))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			file := config.Open(args[0])
			c, err := file.Load()
			if err != nil {
				return err
			}
			if file.Empty() {
				return fmt.Errorf("%s: %w", args[0], config.ErrEmpty)
			}
			return errors.Join(printGatewayConfig(cmd.OutOrStdout(), &c), file.CheckUsable(&c))
		},
	}
}

// printGatewayConfig writes a table of the routes of c to w, and below it its settings for the upstream, its probable
// mistakes and its policy's fingerprint. c.Policy must not be nil. An error comes from writing to w: the mistakes are only warnings.
func printGatewayConfig(w io.Writer, c *config.Config) error {
	_, err := fmt.Fprintln(w, routeTable(c))
	if len(c.Models) > 0 {
		fmt.Fprintln(w, priceTable(c.Models))
	}
	if slices.ContainsFunc(c.Routes, func(r route.Rule) bool { return len(r.Also) > 0 }) {
		fmt.Fprintln(w, alsoTable(c.Routes))
	}
	printKeyRules(w, c)
	printAddressRule(w, c)
	printErrorRules(w, c)
	printSamples(w, c)
	if c.UpstreamKey != "" {
		fmt.Fprintln(w, "only customers get the upstream's API key: a key that is neither listed nor found by a lookup gets 401, except on public routes")
	}
	if c.UpstreamKeyHeader != "" {
		fmt.Fprintf(w, "the upstream's API key is sent in the header %s\n", c.UpstreamKeyHeader)
	}
	if proxy := c.ProxyName(); proxy != "" {
		fmt.Fprintf(w, "proxy for the upstream: %s\n", proxy)
	}
	if c.Policy.KeyLookup() != nil {
		fmt.Fprintf(w, "keys are looked up in your application, and the first request of a key waits for up to %s\n", limiter.FormatPeriod(c.LookupTimeout))
	}
	for _, m := range append(c.Mistakes(), c.UnusedLimits()...) {
		fmt.Fprintf(w, "warning: %s%s\n", m.Text, detailsText(m.Details))
	}
	_, failed := fmt.Fprintf(w, "fingerprint of the policy %s\n", c.Policy.Fingerprint())
	return errors.Join(err, failed)
}

// routeTable lists the routes. It has a column for inheritance only if that affects some route.
func routeTable(c *config.Config) string {
	routes := c.Routes
	if !slices.ContainsFunc(route.Patterns(routes), pathmatch.MatchesAll) {
		routes = append(slices.Clip(routes), route.Rule{Pattern: "all others"})
	}
	rows := [][]string{{"route", "cost", "allowed for", "inherits"}}
	for i, access := range c.Access(routes) {
		r := &routes[i]
		rows = append(rows, []string{r.Pattern, costText(c, r), callersText(r, &access), inheritanceText(r)})
	}
	if !slices.ContainsFunc(routes, func(r route.Rule) bool { return len(r.Inherited)+len(r.Dropped) > 0 }) {
		for i := range rows {
			rows[i] = rows[i][:len(rows[i])-1]
		}
	}
	return cli.Table("", rows)
}

// inheritanceText says what the route takes from the routes that cover it, and which of their limits it escapes.
func inheritanceText(r *route.Rule) string {
	text := cmp.Or(config.Inheritance(r), "nothing")
	return text + cli.TextUnless(len(r.Dropped) == 0, "; exempt from "+strings.Join(r.Dropped, ", "))
}

// costText says what a request on the route takes from its limits.
func costText(c *config.Config, r *route.Rule) string {
	switch {
	case r.Respond != nil && r.Cost == 0:
		return "nothing, and the gateway responds itself"
	case r.Respond != nil:
		return fmt.Sprint(r.Cost, ", and the gateway responds itself")
	case r.Unlimited:
		return "nothing"
	case c.LimitingOff:
		return "nothing while limiting is off"
	}
	price := r.Price(r.Usage != "")
	text := unitsText(price.Cost, r.CostFrom)
	for _, name := range slices.Sorted(maps.Keys(price.Meters)) {
		from := r.MetersFrom[name]
		text += ";" + name + "=" + unitsText(price.Meters[name], from) + cli.TextUnless(from.Header == "", " (then the value of "+from.Header+")")
	}
	if r.Usage != "" {
		text += ", plus the response's usage on " + r.Usage + cli.TextUnless(len(c.Models) == 0, " weighted by model price")
	}
	if r.PlainUsage != "" {
		text += ", and unweighted on " + r.PlainUsage
	}
	if r.MaxAnswerReservation > 0 {
		text += fmt.Sprintf(" (reserves at most %d per response)", r.MaxAnswerReservation)
	}
	if price.Estimated {
		text += ", then the value of " + r.CostFrom.Header
	}
	if price.Run {
		text += ", and a run"
	}
	return text
}

// unitsText says what a request takes of one amount before it is forwarded.
func unitsText(units uint32, from route.Measure) string {
	if len(from.Counts) == 0 {
		return fmt.Sprint(units)
	}
	return fmt.Sprintf("%d for each item of %s", units, from.Counts[0].Name)
}

// callersText says who can use the route.
func callersText(r *route.Rule, a *config.Access) string {
	var callers []string
	switch {
	case a.IsEmpty():
		return "nobody"
	case a.AllPlans && a.Keyless:
		callers = []string{"everybody"}
	case a.AllPlans:
		callers = []string{"keys of all plans"}
	case len(a.Plans) > 0:
		callers = []string{"keys of " + strings.Join(a.Plans, ", ")}
	}
	if a.Custom && !a.AllPlans {
		callers = append(callers, "some keys with custom limits")
	}
	if a.Keyless && !a.AllPlans {
		callers = append(callers, "requests without a key")
	}
	text := strings.Join(callers, ", and ") + cli.TextUnless(!r.Public || a.Keyless, ", but no request without a key")
	for _, meter := range slices.Sorted(maps.Keys(a.Unlimited)) {
		text += fmt.Sprintf("; no %s limit for %s", meter, strings.Join(a.Unlimited[meter], ", "))
	}
	return text
}

// alsoTable lists the further limits of routes.
func alsoTable(routes []route.Rule) string {
	rows := [][]string{{"route", "also limited by", "one count for each", "applies to"}}
	for _, r := range routes {
		for _, a := range r.Also {
			by := cmp.Or(joinTexts(a.By), "(one for all requests)")
			rows = append(rows, []string{r.Pattern, a.Tier, by, cmp.Or(strings.Join(a.Tiers, ", "), "all tiers")})
		}
	}
	return cli.Table("", rows)
}

// printKeyRules writes a line for each of key_from, on_denial and charge that is set.
func printKeyRules(w io.Writer, c *config.Config) {
	if len(c.KeyFrom) > 0 {
		fmt.Fprintf(w, "API keys are read from: %s\n", joinTexts(c.KeyFrom))
	}
	if l := c.OnDenial; l.Meter != "" {
		fmt.Fprintf(w, "a denial takes %d of the meter %s, and locks the key out while that meter is used up\n", l.Units, l.Meter)
	}
	if r := c.Charge; r != nil {
		statuses := cmp.Or(joinTexts(r.Statuses), "all") + cli.TextUnless(len(r.Except) == 0, " except "+joinTexts(r.Except))
		fmt.Fprintf(w, "statuses that are charged to %s: %s\n", strings.Join(r.Meters, ", "), statuses)
	}
}

// printAddressRule prints the tier of requests without an API key, and the meters of public routes that
// this tier lacks. It prints nothing if no public route is counted.
func printAddressRule(w io.Writer, c *config.Config) {
	anonymous, _ := c.AnonymousTier() // c is valid
	var isUsed bool
	var uncounted []string
	for _, r := range c.Routes {
		if r.Public && !r.Unlimited {
			isUsed, uncounted = true, append(uncounted, r.MeterNames()...)
		}
	}
	if !isUsed || c.Policy.BuiltIn() {
		return
	}
	tier := anonymous.Local
	uncounted = slices.DeleteFunc(uncounted, func(meter string) bool { return tier.Meter(meter) != nil || tier.Excludes(meter) })
	slices.Sort(uncounted)
	fmt.Fprintf(w, "requests without a key get the limits of %s for each IP address%s\n", tier.Name(),
		cli.TextUnless(len(uncounted) == 0, ", and don't count in "+strings.Join(slices.Compact(uncounted), ", ")))
}

func joinTexts[T fmt.Stringer](list []T) string {
	texts := make([]string, len(list))
	for i, item := range list {
		texts[i] = item.String()
	}
	return strings.Join(texts, ", ")
}

// errorTexts say what clients get with each value of errors.
var errorTexts = map[route.Errors]string{
	route.PassErrors:    "are forwarded in any format",
	route.Replace5xx:    "are forwarded, but the bodies of 5xx responses are replaced",
	route.ReplaceErrors: "are replaced unless they have Sluice's format",
}

// printErrorRules writes what happens to the upstream's errors, and then a line for each other setting
// that some routes have.
func printErrorRules(w io.Writer, c *config.Config) {
	usual, exceptions := c.ErrorsOn(route.Default), map[route.Errors][]string{}
	for _, r := range c.Routes {
		if setting := c.ErrorsOn(&r); setting != usual {
			exceptions[setting] = append(exceptions[setting], r.Pattern)
		}
	}
	fmt.Fprintln(w, "the upstream's errors", errorTexts[usual])
	for _, setting := range slices.Sorted(maps.Keys(exceptions)) {
		fmt.Fprintf(w, "on %s, they %s\n", strings.Join(exceptions[setting], ", "), errorTexts[setting])
	}
}

func priceTable(models []config.Model) string {
	rows := [][]string{{"model", "input", "cached_input", "cache_write", "output", "allowed for"}}
	for _, m := range models {
		p, who := m.Price, "keys of "+cmp.Or(strings.Join(m.Tiers, ", "), "all tiers")
		if names := m.Meters.Names(); len(names) > 0 {
			who += "; also counts in " + strings.Join(names, " and ")
		}
		if len(m.Surcharges) > 0 {
			who += "; surcharges: " + m.Surcharges.String()
		}
		rows = append(rows, []string{m.Name, p.Input.String(), p.CachedInput.String(), p.CacheWrite.String(), p.Output.String(), who})
	}
	return cli.Table("", rows)
}

// detailsText returns details, a name, its value, the next name and so on, as " (name value, name value)", or "" if there are
// none.
func detailsText(details []any) string {
	var all []string
	for i := 0; i+1 < len(details); i += 2 {
		all = append(all, fmt.Sprintf("%v %v", details[i], details[i+1]))
	}
	if len(all) == 0 {
		return ""
	}
	return " (" + strings.Join(all, ", ") + ")"
}
