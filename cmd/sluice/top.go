package main

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// limitedJSON lists the keys with the most denials, as `top -o json` prints it, named as in the API.
type limitedJSON struct {
	Keys       []limitedKeyJSON `json:"keys"`
	OverMS     uint32           `json:"over_ms"`
	Unanswered []string         `json:"unanswered"` // nodes whose denials are missing, each with the reason
}

// limitedKeyJSON is a key that was denied because of its limits. The true number of denials is from Denials to
// Denials plus Missing.
type limitedKeyJSON struct {
	Identity string    `json:"identity"`
	SHA256   string    `json:"sha256,omitempty"` // under which the policy file lists the key; "": it does not list it
	Tier     string    `json:"tier"`
	Denials  uint64    `json:"denials"`
	Missing  uint64    `json:"missing"`
	Since    time.Time `json:"since"`
}

// newTop returns the command `sluice top`.
func newTop() *cobra.Command {
	var (
		flags adminFlags
		limit uint32
	)
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show which keys are limited most, and since when",
		Long: `Top asks a node, any of them, which keys the cluster denied most in the last one to two
minutes because of their limits, and since when: a whole minute of the clock without any
denial ends it.

A key appears as its identity, the hash by which nodes know it: sluice inspect shows that
of a key. Of one that the policy file lists there is the beginning of its sha256 too. Denials that a Go client answered by itself, as it knew the key's wait, are not
counted. Where denials are so many that not all are recorded, a count is a range.`,
		Example: `  sluice top
  sluice top --limit 5 --admin 10.0.0.2:7090 -o json`,
		Args: onlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			admin, err := flags.connect()
			if err != nil {
				return err
			}
			defer admin.Close()
			ctx, cancel := admin.bounded(cmd.Context())
			defer cancel()
			resp, err := admin.ListLimited(ctx, &adminv1.ListLimitedRequest{Limit: limit})
			if err != nil {
				return admin.readable(err)
			}
			out := limitedOf(resp, time.Now())
			if flags.output == "json" {
				return printJSON(cmd.OutOrStdout(), out)
			}
			return printTop(cmd.OutOrStdout(), out, time.Now())
		},
	}
	flags.add(cmd)
	cmd.Flags().Uint32Var(&limit, "limit", 20, "how many keys to show, 1 to 100")
	return cmd
}

// limitedOf returns an answer of the node as `top -o json` prints it. now is when the answer arrived.
func limitedOf(resp *adminv1.ListLimitedResponse, now time.Time) limitedJSON {
	out := limitedJSON{Keys: []limitedKeyJSON{}, OverMS: resp.GetOverMs(), Unanswered: append([]string{}, resp.GetUnanswered()...)}
	for _, k := range resp.GetKeys() {
		out.Keys = append(out.Keys, limitedKeyJSON{
			Identity: k.GetIdentity(), SHA256: k.GetSha256(), Tier: k.GetTier(), Denials: k.GetDenials(), Missing: k.GetMissing(),
			Since: now.Add(-millis(k.GetSinceMs())).Truncate(time.Second),
		})
	}
	return out
}

// printTop writes top to w as text. now is the current time, for how long ago a key was first limited.
func printTop(w io.Writer, top limitedJSON, now time.Time) error {
	for _, why := range top.Unanswered {
		printWrapped(w, "", "denials are missing of "+why)
	}
	over := limiter.FormatPeriod(millis(top.OverMS).Truncate(time.Second))
	if len(top.Keys) == 0 {
		_, err := fmt.Fprintf(w, "no key was limited in the last %v\n", over)
		return err
	}
	fmt.Fprintf(w, "limited most in the last %v:\n\n", over)
	rows := [][]string{{"identity", "sha256", "tier", "denied", "limited since"}}
	for _, k := range top.Keys {
		denied := fmt.Sprint(k.Denials)
		if k.Missing > 0 {
			denied = fmt.Sprintf("%d to %d", k.Denials, k.Denials+k.Missing)
		}
		ago := health.Ago(uint64(max(0, now.Sub(k.Since)) / time.Millisecond))
		rows = append(rows, []string{k.Identity, dash(k.SHA256[:min(12, len(k.SHA256))]), k.Tier, denied, fmt.Sprintf("%s (%s)", k.Since.Format(time.TimeOnly), ago)})
	}
	return printTable(w, "", rows, 2)
}
