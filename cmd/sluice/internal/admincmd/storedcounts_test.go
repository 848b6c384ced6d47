package admincmd

import (
	"strings"
	"testing"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func TestStatusSaysHowOldTheRestoredCountsAre(t *testing.T) {
	for partitions, shown := range map[uint32]bool{1021: true, 0: false} { // 0: after a rolling restart
		var out strings.Builder
		statusOf(&adminv1.MembersResponse{Members: []*adminv1.Member{
			{Name: "a", StoredCounts: &adminv1.StoredCounts{AsOfUnixMs: 1_800_000_000_000, Partitions: partitions}}, {Name: "b"},
		}}, 0).print(&out)
		if strings.Contains(out.String(), "2027-01-15 08:00:00 UTC") != shown {
			t.Errorf("with %d restored partitions:\n%s", partitions, &out)
		}
	}
}
