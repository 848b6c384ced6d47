package admincmd

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// LimitedJSON lists the first keys by some measure, as `top -o json` prints it, named as in the API.
type LimitedJSON struct {
	By         string           `json:"by"`
	Keys       []limitedKeyJSON `json:"keys"`
	OverMS     uint32           `json:"over_ms"`
	Unanswered []string         `json:"unanswered"`           // nodes whose counts are missing, each with the reason
	Sampled    bool             `json:"sampled"`              // counts are estimates
	Compared   uint32           `json:"compared,omitempty"`   // by used: so many keys
	Undecided  uint32           `json:"undecided,omitempty"`  // by used: for so many more no node answered
	WouldDeny  *wouldDenyJSON   `json:"would_deny,omitempty"` // by denials
}

// limitedKeyJSON is a key with its denials or its requests. The true number is up to Missing higher.
type limitedKeyJSON struct {
	Identity string `json:"identity"`
	SHA256   string `json:"sha256,omitempty"` // by which the key is listed or looked up; "": it is neither
	ownerJSON
	Tier      string     `json:"tier"`
	Denials   *uint64    `json:"denials,omitempty"`    // nil: requests were counted
	Requests  uint64     `json:"requests,omitempty"`   // 0: denials were counted
	WouldDeny uint64     `json:"would_deny,omitempty"` // only in a wouldDenyJSON
	Missing   uint64     `json:"missing"`
	Since     time.Time  `json:"since"`
	Window    *usageJSON `json:"window,omitempty"` // by used: the fullest
	Meter     string     `json:"meter,omitempty"`  // that Window is of, or that denied the key last
}

// NewTop returns the command `sluice top`.
func NewTop() *cobra.Command {
	var (
		flags cli.NodeFlags
		watch watchFlags
		limit uint32
		by    string
	)
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show the keys that are denied most, busiest, or closest to their limit",
		Long: `Top ranks the keys that sent requests to any node in the last one to two minutes. Choose the order
with --by:

  denials   Keys with the most rate limit denials. "limited since" starts over after a full clock
            minute without a denial. If a meter caused the last denial, its name follows the count.
            A second list has the keys that a dry run (shadow: true) would have denied.
  requests  Keys with the most requests, allowed or denied.
  used      Keys that have used the largest share of a limit, including the limits of meters. The
            usage is exact. Only the 4,096 busiest keys of that period are compared.

If a key has no limits of its own, its requests are listed under its organization.

Above 2,000 denials or 250 requests per second, a node counts only a sample, and top reports that.
Would-be denials are never sampled. With more than 4,096 active keys, top shows counts as
ranges.

Top doesn't count checks with cost 0, or requests from keys that the policy rejects. It also doesn't
count denials that a Go client served from its own cache.

Each key is shown by its identity, which is the hash that nodes use for the key. For keys from the
policy or from your application, top also shows the name and the start of the SHA-256. Pass any of
these values to sluice inspect, with --name or --hash.`,
		Example: `  sluice top
  sluice top --by used --watch
  sluice top --limit 5 --admin 10.0.0.2:7090 -o json`,
		Args: cli.OnlyFlags,
		RunE: flags.WithAdmin(func(cmd *cobra.Command, _ []string, admin adminv1.AdminServiceClient) error {
			if err := cli.OneOf("by", by, "denials", "requests", "used"); err != nil {
				return err
			}
			ranking := map[string]adminv1.Ranking{
				"denials": adminv1.Ranking_RANKING_UNSPECIFIED, "requests": adminv1.Ranking_RANKING_REQUESTS, "used": adminv1.Ranking_RANKING_USED,
			}[by]
			if limit > maxTop {
				return fmt.Errorf("--limit: is %d, must be from 1 to %d", limit, maxTop)
			}
			return watch.run(cmd, &flags.Output, func(w io.Writer) error {
				resp, err := admin.ListLimited(cmd.Context(), &adminv1.ListLimitedRequest{Limit: limit, By: ranking})
				if err != nil {
					return err
				}
				now := time.Now()
				out := limitedOf(resp, by, now)
				return flags.Output.Print(w, out, func(w io.Writer) { printTop(w, out, now) })
			})
		}),
	}
	flags.AddForOperators(cmd)
	watch.add(cmd)
	cmd.Flags().Uint32Var(&limit, "limit", 20, "how many keys to show, 1 to 100")
	cmd.Flags().StringVar(&by, "by", "denials", "sort order: denials, requests or used")
	return cmd
}

// maxTop is how many keys a node lists at most.
const maxTop = 100

// limitedOf returns an answer of the node as `top -o json` prints it. now is when the answer arrived. by is the value of --by:
// denials, requests or used.
func limitedOf(resp *adminv1.ListLimitedResponse, by string, now time.Time) LimitedJSON {
	out := LimitedJSON{
		By: by, Keys: []limitedKeyJSON{}, OverMS: resp.GetOverMs(), Unanswered: append([]string{}, resp.GetUnanswered()...),
		Sampled: resp.GetSampled(), Compared: resp.GetCompared(), Undecided: resp.GetUndecided(),
	}
	for _, k := range resp.GetKeys() {
		key := limitedKeyOf(k, now)
		if by == "denials" {
			key.Denials = new(k.GetDenials())
		}
		if w := k.GetWindow(); w != nil {
			key.Window = new(usageOf(w))
		}
		out.Keys = append(out.Keys, key)
	}
	out.WouldDeny = wouldDenyOf(resp.GetWouldDeny(), now)
	return out
}

// limitedKeyOf returns k without its real denials and its window.
func limitedKeyOf(k *adminv1.LimitedKey, now time.Time) limitedKeyJSON {
	return limitedKeyJSON{
		Identity: k.GetIdentity(), SHA256: k.GetSha256(), ownerJSON: ownerOf(k), Tier: k.GetTier(), Requests: k.GetRequests(),
		WouldDeny: k.GetWouldDeny(), Meter: k.GetMeter(), Missing: k.GetMissing(), Since: now.Add(-cli.Millis(k.GetSinceMs())).Truncate(time.Second),
	}
}

// printTop writes top to w as text. now is the current time, for how long ago a key was first limited.
func printTop(w io.Writer, top LimitedJSON, now time.Time) {
	counted, none, title, columns := "requests", "no requests", "most requests", []string{"requests"}
	switch top.By {
	case "denials":
		counted, none, title, columns = "denials", "no key was limited", "limited most", []string{"denied", "limited since"}
	case "used":
		none, columns = "no usage by any key that sent a request", []string{"used", "window"}
		title = fmt.Sprintf("closest to their limit, among the %d busiest keys", top.Compared)
	}
	for _, why := range top.Unanswered {
		cli.PrintWrapped(w, "", counted+" are missing from "+why)
	}
	if top.Undecided > 0 {
		fmt.Fprintf(w, "keys left out because no node responded for them: %d\n", top.Undecided)
	}
	if top.Sampled {
		fmt.Fprintf(w, "%s are estimated from a sample: small counts may be far too high, or missing\n", counted)
	}
	over := limiter.FormatPeriod(cli.Millis(top.OverMS).Truncate(time.Second))
	if len(top.Keys) == 0 {
		fmt.Fprintf(w, "%s in the last %s\n", none, over)
	} else {
		fmt.Fprintf(w, "%s in the last %s:\n\n", title, over)
		printKeys(w, top.Keys, columns, now)
	}
	if top.By == "denials" {
		printWouldDeny(w, top.WouldDeny, over, now)
	}
}

// printKeys writes keys as a table. columns are the headings of their figures.
func printKeys(w io.Writer, keys []limitedKeyJSON, columns []string, now time.Time) {
	rows := [][]string{append([]string{"identity", "sha256", "tier"}, columns...)}
	var owners []ownerJSON
	for _, k := range keys {
		rows = append(rows, slices.Concat([]string{k.Identity, cli.Dash(shortHash(k.SHA256)), k.Tier}, k.figures(now)))
		owners = append(owners, k.ownerJSON)
	}
	addNames(rows, 0, owners)
	cli.PrintTable(w, "", rows)
}

// figures returns the cells of k's row that follow its tier: what is used and of which window, if k has a Window; else the
// denials and since when, if it has real or would-be ones; else one cell with its requests. now is the current time.
func (k *limitedKeyJSON) figures(now time.Time) []string {
	count := func(n uint64) string {
		return fmt.Sprint(n) + cli.TextUnless(k.Missing == 0, fmt.Sprintf(" to %d", n+k.Missing))
	}
	switch w := k.Window; {
	case w != nil:
		return []string{
			fmt.Sprintf("%d (%d %%)", w.Used, 100*w.Used/uint64(max(1, w.window().Limit))), cli.MeterWindowText(k.Meter, w.window(), w.Kind()),
		}
	case k.Denials != nil || k.WouldDeny > 0:
		denials := k.WouldDeny
		if k.Denials != nil {
			denials = *k.Denials
		}
		ago := health.Ago(uint64(max(0, now.Sub(k.Since)) / time.Millisecond))
		return []string{count(denials) + cli.TextUnless(k.Meter == "", " ("+k.Meter+")"), fmt.Sprintf("%s (%s)", k.Since.Format(time.TimeOnly), ago)}
	}
	return []string{count(k.Requests)}
}
