package admincmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/limiter/keyname"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// usageChangeJSON is a count that was set, as `usage set -o json` prints it.
type usageChangeJSON struct {
	Line     int    `json:"line,omitempty"` // in the file
	Identity string `json:"identity"`
	ownerJSON
	Meter          string   `json:"meter"`
	Calendar       string   `json:"calendar"`
	UsedBefore     uint32   `json:"used_before"`
	Used           uint32   `json:"used"`
	ResetUnix      int64    `json:"reset_unix"`
	OldResetUnix   int64    `json:"old_reset_unix,omitempty"` // if the given billing day has moved the month's end
	ResetOffset    int32    `json:"reset_offset,omitempty"`
	OldResetOffset int32    `json:"old_reset_offset,omitempty"`
	Tier           string   `json:"tier"`
	RenewsOn       uint32   `json:"renews_on,omitempty"`
	TierSource     string   `json:"tier_source"`
	Ignored        []string `json:"ignored,omitempty"` // "tier" and "renews_on", if the given value differs from the known one

	isOrganization bool
	isItem         bool // of a route's also
	source         adminv1.TierSource
}

func newUsageChangeJSON(given *adminv1.UsageCount, c *adminv1.UsageChange) usageChangeJSON {
	out := usageChangeJSON{
		Identity: c.GetIdentity(), ownerJSON: ownerOf(c), Meter: c.GetMeter(), Calendar: c.GetCalendar(),
		UsedBefore: c.GetUsedBefore(), Used: c.GetUsed(), ResetUnix: c.GetResetUnix(), OldResetUnix: c.GetOldResetUnix(),
		ResetOffset: c.GetResetOffset(), OldResetOffset: c.GetOldResetOffset(),
		Tier: c.GetTier(), RenewsOn: c.GetRenewsOn(), TierSource: cli.EnumName(c.GetTierSource(), "TIER_SOURCE_"),
		isOrganization: c.GetIsOrganization(), isItem: keyname.IsItem(given.GetKey()), source: c.GetTierSource(),
	}
	if given.GetTier() != "" && given.GetTier() != c.GetTier() {
		out.Ignored = append(out.Ignored, "tier")
	}
	if given.GetRenewsOn() != 0 && c.GetRenewsOn() != 0 && given.GetRenewsOn() != c.GetRenewsOn() {
		out.Ignored = append(out.Ignored, "renews_on")
	}
	return out
}

// summary returns whose count it is, its two values, and the end of the period.
func (c *usageChangeJSON) summary() string {
	kind := "key "
	if c.isOrganization {
		kind = "organization "
	} else if c.isItem {
		kind = "item "
	}
	who := kind + cmp.Or(c.Organization, "with identity "+shortHash(c.Identity)) + cli.TextUnless(c.Name == "", " ("+c.Name+")")
	return fmt.Sprintf("%s from %d to %d for %s, in the %s that ends on %s",
		c.Meter, c.UsedBefore, c.Used, who, strings.TrimPrefix(c.Calendar, "calendar_"), health.LocalDate(c.ResetUnix, c.ResetOffset)) +
		cli.TextUnless(c.OldResetUnix == 0, " instead of "+health.LocalDate(c.OldResetUnix, c.OldResetOffset))
}

func (c *usageChangeJSON) plan() string {
	return "tier " + c.Tier + cli.TextUnless(c.RenewsOn == 0, fmt.Sprint(" and billing day ", c.RenewsOn))
}

// note returns what the operator should know about the plan that was used, or "". Notes of the same
// kind are equal, so that a file's can be grouped.
func (c *usageChangeJSON) note() string {
	const unlisted = "the key is neither listed nor looked up, so "
	switch {
	case len(c.Ignored) > 0:
		return "the given tier or billing day differs from the one that Sluice knows, and was ignored"
	case c.OldResetUnix != 0:
		return "the stored month had another billing day. If the given one is right, also set the customer's other monthly counts with it"
	case c.source == adminv1.TierSource_TIER_SOURCE_ASSUMED:
		return unlisted + "its tier is assumed (to choose another, pass --tier)"
	case c.source == adminv1.TierSource_TIER_SOURCE_LATEST_USE:
		return unlisted + "its tier is that of its latest request"
	case c.source != adminv1.TierSource_TIER_SOURCE_REQUEST, c.isItem:
		return ""
	case c.isOrganization:
		return "Sluice doesn't know the organization yet, so it can't check the ID or the given plan"
	}
	return "Sluice has no plan for the key, so it can't check the key or the given plan (an organization's ID needs --organization)"
}

func (f *usageSetFlags) verb() string {
	if f.dryRun {
		return "dry run: would set"
	}
	return "set"
}

func (f *usageSetFlags) printCount(w io.Writer, given *adminv1.UsageCount, change *adminv1.UsageChange) error {
	out := struct {
		DryRun bool `json:"dry_run"`
		usageChangeJSON
	}{f.dryRun, newUsageChangeJSON(given, change)}
	return f.Output.Print(w, out, func(w io.Writer) {
		fmt.Fprintln(w, f.verb(), out.summary())
		if note := out.note(); note != "" {
			fmt.Fprintf(w, "note: %s. Using %s\n", note, out.plan())
		}
	})
}

// usageImportJSON is the result of an import, as `usage set --file -o json` prints it.
type usageImportJSON struct {
	DryRun   bool              `json:"dry_run"`
	Complete bool              `json:"complete"` // false: the import stopped, and Counts has those that are certainly set
	Counts   []usageChangeJSON `json:"counts"`
}

// shownRows is how many rows the text lists as examples.
const shownRows = 5

func (f *usageSetFlags) printImport(w io.Writer, imp *usageImport, complete bool) error {
	out := usageImportJSON{DryRun: f.dryRun, Complete: complete, Counts: make([]usageChangeJSON, 0, len(imp.changes))}
	for i, change := range imp.changes {
		if row := &imp.file.Rows[i]; change != nil {
			c := newUsageChangeJSON(countOfRow(row), change)
			c.Line = row.Line
			out.Counts = append(out.Counts, c)
		}
	}
	return f.Output.Print(w, out, func(w io.Writer) {
		all, byNote := make([]*usageChangeJSON, len(out.Counts)), make(map[string][]*usageChangeJSON)
		var notes []string
		for i := range out.Counts {
			all[i] = &out.Counts[i]
			if note := all[i].note(); note != "" {
				if byNote[note] = append(byNote[note], all[i]); len(byNote[note]) == 1 {
					notes = append(notes, note)
				}
			}
		}
		fmt.Fprintf(w, "%s %s:\n", f.verb(), counted(len(all), "count"))
		printFirstRows(w, all, (*usageChangeJSON).summary)
		for _, note := range notes {
			fmt.Fprintf(w, "note: in %s, %s:\n", counted(len(byNote[note]), "row"), note)
			printFirstRows(w, byNote[note], func(c *usageChangeJSON) string { return "using " + c.plan() })
		}
	})
}

func printFirstRows(w io.Writer, rows []*usageChangeJSON, text func(*usageChangeJSON) string) {
	for _, c := range rows[:min(len(rows), shownRows)] {
		fmt.Fprintf(w, "  line %d: %s\n", c.Line, text(c))
	}
	if len(rows) > shownRows {
		fmt.Fprintf(w, "  and %d more (-o json lists all)\n", len(rows)-shownRows)
	}
}

// counted returns "1 row" or "2 rows".
func counted(n int, noun string) string { return fmt.Sprint(n, " ", noun, cli.TextUnless(n == 1, "s")) }
