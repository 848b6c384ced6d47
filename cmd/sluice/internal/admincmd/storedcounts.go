package admincmd

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// storedCountsJSON describes the counts that a member loaded from its data directory.
type storedCountsJSON struct {
	AsOf       time.Time `json:"as_of"`
	Partitions uint32    `json:"partitions"` // that have started with these counts
}

func storedCountsOf(s *adminv1.StoredCounts) *storedCountsJSON {
	if s == nil {
		return nil
	}
	return &storedCountsJSON{time.UnixMilli(s.GetAsOfUnixMs()).UTC(), s.GetPartitions()}
}

// printStoredCounts says how old each node's stored counts were, so that an operator can verify a
// restore. It prints nothing unless the cluster has started from its disks within the last day.
func printStoredCounts(w io.Writer, members []memberJSON) {
	if !slices.ContainsFunc(members, func(m memberJSON) bool {
		return m.Stored != nil && m.Stored.Partitions > 0 && cli.Millis(m.UptimeMS) < 24*time.Hour
	}) {
		return
	}
	rows := [][]string{{"name", "stored counts as of", "partitions restored"}}
	for _, m := range members {
		if m.Stored != nil {
			rows = append(rows, []string{m.Name, m.Stored.AsOf.Format(time.DateTime + " UTC"), fmt.Sprint(m.Stored.Partitions)})
		} else {
			rows = append(rows, []string{m.Name, "-", "-"})
		}
	}
	fmt.Fprintln(w)
	cli.PrintTable(w, "", rows)
}
