package verdict_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/internal/verdict"
)

// Parts of an InspectResponse, in the text format.
const (
	active     = `status: KEY_STATUS_ACTIVE tier: "pro" exactness: EXACTNESS_EXACT `
	fullMinute = `windows {limit: 10 per_ms: 60000 used: 10 reset_after_ms: 41500} `
	fullMonth  = `windows {limit: 900 used: 900 calendar: "calendar_month" ends_unix: 1800144000} `
	fullSlots  = `concurrent: 1 leases {} leases {without_slot: true} `
	member     = `member_of: "acme" `

	minuteText = "until 2027-01-10 12:00:42 UTC (in 42s): the key has used 10 of its 10 requests in the last 1m."
	monthText  = "until 2027-01-17 00:00 UTC (in 6d12h): "
)

func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		name, response string
		facts          verdict.Facts
		outcome        string
		want           []string // how each sentence begins
	}{
		{name: "room", response: active + `concurrent: 2 leases {} windows {limit: 10 used: 9 remaining: 1}`, outcome: "ALLOWED",
			want: []string{"Allowed: a request would pass now."}},
		{name: "longest wait first", response: active + fullMinute + member + `member_of_usage {` + active + fullMonth + `quota {key: "requests" value: 900}}`,
			outcome: "DENIED", want: []string{
				"Denied (429) " + monthText + "organization acme has used 900 of its monthly quota of 900 requests, which your database sets.",
				"Also denied (429) " + minuteText,
			}},
		{name: "key without limits", response: active + member + `organization_only: true ` + fullMonth, outcome: "DENIED",
			want: []string{"Denied (429) " + monthText + "organization acme"}},
		{name: "meter and slots", response: active + fullSlots + `meters {name: "tokens" ` + fullMonth + `}`, outcome: "PARTLY_DENIED", want: []string{
			"Denied (429) for requests that use the meter tokens " + monthText + "the key has used 900 of its monthly quota of 900 tokens.",
			"Also denied (429) for requests that start a run: the key is using 1 of its 1 concurrency slots.", "Other requests would pass",
		}},
		{name: "nearly empty meter", response: active + `meters {name: "tokens" windows {limit: 900 used: 850 remaining: 50 calendar: "calendar_day"}}`,
			outcome: "ALLOWED", want: []string{
				"Allowed: a request would pass now, unless it needs too many tokens.",
				"Requests that need more than 50 tokens get 429, because the key has used 850 of its daily quota of 900 tokens.",
			}},
		{name: "no slots", response: active + `recent_denials {owner: OWNER_KEY identity: "0123456789abcdef0123456789abcdef" count: 1}`, outcome: "ALLOWED",
			want: []string{"Allowed: a request would pass now.", "Requests that start a run get 403", "In the last two minutes"}},
		{name: "shadow", response: active + fullMinute + `shadow: true`, outcome: "ALLOWED",
			want: []string{"Allowed only because the tier is a shadow", "Would be denied (429) " + minuteText}},
		{name: "assumed", response: active + fullMinute + `tier_assumed: true`, outcome: "DENIED",
			want: []string{"Probably denied (429) " + minuteText, "The tier pro is only assumed."}},
		{name: "suspended organization", response: `status: KEY_STATUS_SUSPENDED tier: "pro" ` + member + fullMinute,
			facts: verdict.Facts{StatusIsOrganizations: true}, outcome: "DENIED",
			want: []string{"Denied (403): organization acme is suspended.", "Also denied (429) " + minuteText}},
		{name: "revoked, but not everywhere", response: `status: KEY_STATUS_REVOKED looked_up: true`, outcome: "DENIED",
			want: []string{"Probably denied (401): the key is revoked.", "Some requests may still pass."}},
		{name: "revoked only in the database", response: active + `looked_up: true database {status: KEY_STATUS_REVOKED}`, outcome: "ALLOWED",
			want: []string{"Probably allowed", "Your database has a change"}},
		{name: "unknown key", response: `status: KEY_STATUS_UNKNOWN`, outcome: "DENIED", want: []string{"Denied (401): the policy doesn't list this key."}},
		{name: "failing lookup", facts: verdict.Facts{Unverified: true}, outcome: "DENIED",
			want: []string{"Denied (503): the key's lookup fails", "A sluice gateway"}},
		{name: "quota of the fallback", response: `unverified_usage {` + active + fullMonth + `}`, facts: verdict.Facts{Unverified: true, HasFallback: true},
			outcome: "DENIED", want: []string{"Denied (503) " + monthText + "the unverified key", "The key is unverified", "A sluice gateway"}},
		{name: "fallback that has ended", response: active + `unverified_usage {` + active + fullMonth + `}`, facts: verdict.Facts{HasFallback: true},
			outcome: "ALLOWED", want: []string{"Allowed"}},
		{name: "no tier", response: `organization: "acme"`, outcome: "UNKNOWN", want: []string{"Not known: no node knows this organization's tier"}},
		{name: "unread organization", response: active + member, outcome: "UNKNOWN", want: []string{"Not known: the counts of organization acme"}},
		{name: "partial history", response: active + `history_truncated: true`, outcome: "UNKNOWN", want: []string{"Not known: only a part"}},
		{name: "paused holder", response: `status: KEY_STATUS_ACTIVE tier: "pro"`, outcome: "UNKNOWN", want: []string{"Not known: the node that holds"}},
		{name: "recent denials", outcome: "ALLOWED",
			response: active + `recent_denials {owner: OWNER_KEY identity: "0123456789abcdef0123456789abcdef" count: 4 last_ms: 70000 meter: "tokens"}`,
			want:     []string{"Allowed", "In the last two minutes, the limits of the key denied 4 requests, most recently 1m10s ago, for needing more tokens"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.facts.InspectResponse, c.facts.Now = new(adminv1.InspectResponse), time.Date(2027, 1, 10, 12, 0, 0, 0, time.UTC)
			if err := prototext.Unmarshal([]byte(c.response), c.facts.InspectResponse); err != nil {
				t.Fatal(err)
			}
			v := verdict.Of(&c.facts)
			got := v.GetSentences()
			if v.GetOutcome().String() != "OUTCOME_"+c.outcome || len(got) != len(c.want) {
				t.Fatalf("%v: %q", v.GetOutcome(), got)
			}
			for i, want := range c.want {
				if !strings.HasPrefix(got[i], want) || strings.Contains(got[i], " per ") {
					t.Errorf("got  %s\nwant %s", got[i], want)
				}
			}
		})
	}
}
