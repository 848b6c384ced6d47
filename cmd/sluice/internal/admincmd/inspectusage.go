package admincmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// hasSecondCount reports whether k is a key whose requests must also fit its organization's limits.
func (k KeyJSON) hasSecondCount() bool { return k.MemberOf != "" && !k.OrganizationOnly }

// unlimitedText returns what inspect prints for requests, runs or a meter that k has no limit for.
func (k KeyJSON) unlimitedText() string {
	switch {
	case k.hasSecondCount():
		return "limited only by its organization"
	case k.OwnLimits:
		return "unlimited for this key"
	}
	return "unlimited in this tier"
}

// printWindows writes a table of the windows of k's tier and meters, if there are any. Below it a line names
// each count that has no limit, and each meter of which leases have reserved units.
func printWindows(w io.Writer, k KeyJSON) {
	rows := usageRows(k, windowLabel)
	if len(rows) > 0 || k.hasUnlimitedRequests() {
		fmt.Fprintln(w)
	}
	if len(rows) > 0 {
		cli.PrintTable(w, "", append([][]string{{"window", "used", "remaining", "resets in"}}, rows...))
	}
	if k.hasUnlimitedRequests() {
		fmt.Fprintln(w, "requests:", k.unlimitedText())
	}
	for _, m := range k.Meters {
		switch {
		case len(m.Windows) > 0:
		case k.Tier == "" || slices.Contains(k.ExcludedMeters, m.Name):
			fmt.Fprintf(w, "%s: this tier has no such meter. To see its usage, pass --tier or --limit\n", m.Name)
		default:
			fmt.Fprintf(w, "%s: %s\n", m.Name, k.unlimitedText())
		}
		if m.Reserved > 0 {
			fmt.Fprintf(w, "%s: %d of the used units are reserved by leases and not settled yet\n", m.Name, m.Reserved)
		}
	}
}

// printOtherCount writes the limits and usage of a further count that a key's requests must fit.
// k may be nil. Scripts find the key's own rows by patterns such as "per calendar_month" and "runs:",
// so these rows are indented and worded differently.
func printOtherCount(w io.Writer, title string, k *KeyJSON) {
	if k == nil {
		return
	}
	rows := append([][]string{{"limit", "used", "remaining", "resets in"}}, usageRows(*k, otherCountLabel)...)
	if runs, _ := k.runs(); k.Concurrent > 0 {
		rows = append(rows, []string{fmt.Sprintf("%d at a time", k.Concurrent), fmt.Sprint(runs), fmt.Sprint(max(0, int(k.Concurrent)-runs)), "-"})
	}
	fmt.Fprintf(w, "\n%s, with tier %s%s:\n", title, k.Tier, cli.TextUnless(!k.Shadow, cli.AsShadow))
	if len(rows) > 1 {
		cli.PrintTable(w, "  ", rows)
	} else {
		fmt.Fprintln(w, "  no limits")
	}
	if len(k.Quota) > 0 {
		cli.PrintWrapped(w, "  ", "Custom quota: "+quotaText(k.Quota))
	}
	if k.Exactness == client.Recovering.String() || k.Exactness == client.Degraded.String() {
		cli.PrintWrapped(w, "  ", "This count is "+cli.ExplainExactness(k.Exactness, cli.Millis(k.WarmUpMS), time.Now()))
	}
}

// windowLabel returns a window of a meter, or of the tier if meter is "", with "?" for an unknown limit.
func windowLabel(meter string, win usageJSON) string {
	text := cli.MeterWindowText(meter, win.window(), win.Kind())
	if win.Limit == nil {
		return "?" + strings.TrimPrefix(text, "0")
	}
	return text
}

func otherCountLabel(meter string, win usageJSON) string {
	limit, per, remark := health.AsWritten(win.window(), win.Kind())
	period := cmp.Or(map[string]string{"calendar_day": "a day", "calendar_month": "a month"}[win.Calendar], "in "+per)
	return fmt.Sprintf("%d%s %s%s", limit, cli.TextUnless(meter == "", " "+meter), period, remark)
}

// usageRows returns a row for each window of k and of its meters: the window's label, what is used,
// what remains, and how long until that grows.
func usageRows(k KeyJSON, label func(meter string, win usageJSON) string) (rows [][]string) {
	for _, win := range k.Windows {
		rows = append(rows, usageRow(label("", win), win, k.Truncated && !k.WindowsComplete))
	}
	for _, m := range k.Meters {
		for _, win := range m.Windows {
			rows = append(rows, usageRow(label(m.Name, win), win, m.Truncated))
		}
	}
	return rows
}

// usageRow returns one row of usageRows. truncated says that the node left out older entries of the
// history: the numbers of a sliding window are then marked "at least" or "at most".
func usageRow(label string, win usageJSON, truncated bool) []string {
	exact := !truncated || win.Calendar != "" || !win.Kind().IsSliding()
	least, most := cli.TextUnless(exact, "at least "), cli.TextUnless(exact, "at most ") // what is left out counts too
	remaining, grows := "?", "-"
	if win.Remaining != nil {
		remaining = most + fmt.Sprint(*win.Remaining)
	}
	switch {
	case win.EndsUnix > 0:
		grows = "renews " + health.LocalDate(win.EndsUnix, win.EndsOffset)
	case win.ResetAfterMS > 0:
		grows = most + health.Wait(cli.Millis(win.ResetAfterMS))
	}
	return []string{label, least + fmt.Sprint(win.Used), remaining, grows}
}

// addPeriods adds the usage of a customer without a known tier to k's windows and meters, without limits.
func (k *KeyJSON) addPeriods(periods []*adminv1.PeriodUsage, now time.Time) {
	k.LimitsUnknown = len(periods) > 0
	for _, p := range periods {
		win := usageJSON{PerMS: uint32(health.Period(0, p.GetCalendar()).Milliseconds()), Used: p.GetUsed(), Calendar: p.GetCalendar()}
		win.EndsUnix, win.EndsOffset = p.GetEndsUnix(), p.GetEndsOffset()
		if wait := time.Unix(win.EndsUnix, 0).Sub(now); wait > 0 && win.Used > 0 {
			win.ResetAfterMS = uint32(min(wait.Milliseconds(), math.MaxUint32))
		}
		if i := slices.IndexFunc(k.Meters, func(m meterUsageJSON) bool { return m.Name == p.GetMeter() }); i >= 0 {
			k.Meters[i].Windows = append(k.Meters[i].Windows, win)
		} else if p.GetMeter() == "" {
			k.Windows = append(k.Windows, win)
		}
	}
}

// quotaText describes the monthly limits that the database sets.
func quotaText(quota map[string]uint32) string {
	var limits []string
	for _, name := range slices.Sorted(maps.Keys(quota)) {
		limits = append(limits, fmt.Sprintf("%d %s", quota[name], name))
	}
	return strings.Join(limits, " and ") + " a month, set by your database in place of the tier's"
}
