package admincmd

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func TestInspectPrintsCalendarWindows(t *testing.T) {
	k := keyOf(&adminv1.InspectResponse{
		Tier: "pro", Status: adminv1.KeyStatus_KEY_STATUS_ACTIVE, RenewsOn: 31, MemberOf: "acme", MemberOfRenewsOn: 5, HistoryTruncated: true,
		History: []*adminv1.Admission{{AgeMs: 10, Units: 2}},
		Windows: []*adminv1.Window{
			{Limit: 60, PerMs: 60_000, Used: 2, Remaining: 58},
			{Limit: 100, PerMs: 31 * 86_400_000, Used: 7, Remaining: 93, Calendar: "calendar_month", EndsUnix: time.Date(2027, 2, 28, 0, 0, 0, 0, time.UTC).Unix()},
		},
	})
	var text strings.Builder
	k.print(&text)
	clitest.WantAll(t, text.String(), "acme, which renews on day 5 of the month", "renews on day 31 of the month, or the last day", "60 per 1m at least 2",
		"100 per calendar_month 7 93 renews 2027-02-28 00:00 UTC", "2 units allowed in the last 1m")
	encoded, err := json.Marshal(k)
	if err != nil {
		t.Fatal(err)
	}
	clitest.WantAll(t, string(encoded), `"calendar":"calendar_month","ends_unix":1803772800`, `"renews_on":31,"member_of_renews_on":5`)
}

func TestAnUnknownTierIsSaid(t *testing.T) {
	var out strings.Builder
	keyOf(&adminv1.InspectResponse{Found: true, HorizonMs: 60_000, History: []*adminv1.Admission{{AgeMs: 5, Units: 3}}}).print(&out)
	if want := `(?s)tier +unknown until the key's next request.*--key.*3 units allowed in the last 1m`; !regexp.MustCompile(want).MatchString(out.String()) {
		t.Error(&out)
	}
}
