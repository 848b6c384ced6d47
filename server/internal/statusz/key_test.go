package statusz

import (
	"testing"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func TestCalendarWindowsDoNotDependOnTheHistory(t *testing.T) {
	a := newKeyAnswer(&adminv1.InspectResponse{HistoryTruncated: true, Windows: []*adminv1.Window{
		{Limit: 60, PerMs: 60_000},
		{Limit: 100, PerMs: 31 * 86_400_000, Used: 7, Calendar: "calendar_month", EndsUnix: 1_803_772_800},
	}})
	if w := a.Windows[1]; w.Per != "calendar_month" || w.Grows != "renews 2027-02-28 00:00 UTC" || w.Truncated {
		t.Errorf("the month is shown as %+v", w)
	}
	if a.Over != "1m" || !a.Windows[0].Truncated {
		t.Errorf("the chart covers %s, and the minute is shown as %+v", a.Over, a.Windows[0])
	}
}
