package admincmd

import (
	"fmt"
	"io"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// wouldDenyJSON lists the keys that dry runs would have denied, as `top -o json` prints it.
type wouldDenyJSON struct {
	Keys       []limitedKeyJSON `json:"keys"`
	MoreKeys   uint32           `json:"more_keys"`  // beyond --limit
	Unanswered []string         `json:"unanswered"` // in addition to LimitedJSON.Unanswered
}

// wouldDenyOf returns nil if list is nil, as it is unless the keys are ranked by denials.
func wouldDenyOf(list *adminv1.WouldDenyList, now time.Time) *wouldDenyJSON {
	if list == nil {
		return nil
	}
	out := &wouldDenyJSON{Keys: []limitedKeyJSON{}, MoreKeys: list.GetMoreKeys(), Unanswered: append([]string{}, list.GetUnanswered()...)}
	for _, k := range list.GetKeys() {
		out.Keys = append(out.Keys, limitedKeyOf(k, now))
	}
	return out
}

// printWouldDeny writes the part of top that follows the real denials. over is the time that both cover.
func printWouldDeny(w io.Writer, list *wouldDenyJSON, over string, now time.Time) {
	if list == nil || len(list.Keys)+len(list.Unanswered) == 0 {
		return
	}
	fmt.Fprintln(w)
	for _, why := range list.Unanswered {
		cli.PrintWrapped(w, "", "dry run: would-be denials are missing from "+why)
	}
	if len(list.Keys) == 0 {
		return
	}
	fmt.Fprintf(w, "dry run: allowed, but would have been denied in the last %s:\n\n", over)
	printKeys(w, list.Keys, []string{"would deny", "over limit since"}, now)
	if list.MoreKeys > 0 {
		fmt.Fprintf(w, "\nmore keys that would have been denied: %d (--limit shows up to %d)\n", list.MoreKeys, maxTop)
	}
}
