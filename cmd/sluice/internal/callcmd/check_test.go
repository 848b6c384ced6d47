package callcmd

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/client"
)

func TestCheckShowsTheEndOfACalendarWindow(t *testing.T) {
	end := time.Date(2027, time.February, 17, 0, 0, 0, 0, time.UTC)
	now, wait := end.Add(-time.Hour), time.Hour+5*time.Millisecond // the response took 5 ms
	d := client.Decision{
		Allowed: true, Limit: 10, Remaining: 9, Reset: wait, ResetAt: end, Exactness: client.Exact,
		Windows: []client.WindowState{{Limit: 10, Per: 31 * 24 * time.Hour, Used: 1, Remaining: 9, Reset: wait, Calendar: client.CalendarMonth, EndsAt: end}},
	}
	if got := toJSON(d, now); got.ResetUnix != end.Unix() || !got.CalendarReset || got.Windows[0].Calendar != "calendar_month" || got.Windows[0].EndsUnix != end.Unix() {
		t.Errorf("%+v", got)
	}
	var text strings.Builder
	printDecision(&text, d, true, now)
	if got := text.String(); !strings.Contains(got, "at 2027-02-17 00:00 UTC") || !strings.Contains(got, "10 per calendar_month") {
		t.Error(got)
	}
}

func TestAPendingLookupShowsNoLimits(t *testing.T) {
	var out strings.Builder
	printDenial(&out, client.Grant{Reason: client.LookupPending}, false)
	if !strings.HasPrefix(out.String(), "denied: key not verified yet\nThe lookup of this key") || strings.Contains(out.String(), "0 of 0") {
		t.Error(out.String())
	}
}

func TestADenialNamesTheOrganizationAsItsCause(t *testing.T) {
	d := client.Decision{Reason: client.RateLimited, Subject: client.OrganizationSubject}
	var out strings.Builder
	if printDecision(&out, d, false, time.Now()); !strings.Contains(out.String(), "because of the organization\n") || toJSON(d, time.Now()).Subject != "organization" {
		t.Error(out.String())
	}
}

func TestCheckShowsAWouldBeDenial(t *testing.T) {
	d := client.Decision{Allowed: true, WouldDeny: &client.WouldDeny{Reason: client.RateLimited, Subject: client.OrganizationSubject}}
	var out strings.Builder
	printDecision(&out, d, false, time.Now())
	if err := json.NewEncoder(&out).Encode(toJSON(d, time.Now())); err != nil ||
		!strings.HasPrefix(out.String(), "allowed in a dry run, but would have been denied: ") ||
		!strings.Contains(out.String(), `"would_deny":"rate_limited","would_deny_subject":"organization"`) {
		t.Error(err, out.String())
	}
}

func TestWaitsAndReasonsForPeople(t *testing.T) {
	for wait, want := range map[time.Duration]string{
		41291 * time.Millisecond: "41.291s", 61001 * time.Millisecond: "1m1s", 24*time.Hour + time.Millisecond: "1d",
		719*time.Hour + 57*time.Minute + 47739*time.Millisecond: "29d23h57m47s",
	} {
		var out strings.Builder
		printDecision(&out, client.Decision{Reason: client.ConcurrencyLimited, Reset: wait, RetryAfter: wait}, false, time.Unix(0, 0))
		for _, part := range []string{"denied: too many runs\n", " in " + want + ",", "retry after  " + want + "\n"} {
			if !strings.Contains(out.String(), part) {
				t.Errorf("%v: %q lacks %q", wait, out.String(), part)
			}
		}
	}
}
