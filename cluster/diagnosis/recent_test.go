package diagnosis

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestARecentNoteLastsUntilItsEventsHaveStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Recent
		r.Report(CallsFailing, "first")
		r.Report(TracesDropped, "other")
		time.Sleep(RecentFor - time.Second)
		r.Report(CallsFailing, "second")
		time.Sleep(time.Second)
		if got, want := r.Notes(), CallsFailing.Messages([]string{"in the last 2 minutes, second"}); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		time.Sleep(RecentFor)
		if got := r.Notes(); got != nil {
			t.Errorf("got %v", got)
		}
	})
}
