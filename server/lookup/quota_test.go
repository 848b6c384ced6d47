package lookup

import (
	"fmt"
	"strings"
	"testing"
	"unsafe"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

const quotaTiers = `  flat: {windows: [{limit: 60}]}
  ai:
    windows: [{limit: 60}, {limit: 1000, per: calendar_month}]
    meters: {tokens: [{limit: 5000, per: calendar_month}], images: [{limit: 5, per: calendar_day}]}
organizations: {listed: {tier: ai, renews_on: 9}, small: {tier: flat}}
`

// describeQuotas returns the status, and the Ref and quota of the key's tier and the organization's.
func describeQuotas(a Answer) string {
	text := a.Status.String()
	for _, t := range []*limiter.Tier{a.Tier, a.Organization.Tier} {
		if t != nil {
			text += fmt.Sprintf(" %s(%s)", t.Ref(), t.Quota())
		}
	}
	return text
}

func TestValidQuotas(t *testing.T) {
	p := decodingPolicy(t, quotaTiers)
	cases := map[string]string{
		`{"tier": "ai", "renews_on": 17, "quota": {"tokens": 1e9, "requests": 1}}`:                 "active ai@17(requests=1,tokens=1000000000)",
		`{"organization": {"id": 1, "tier": "ai", "quota": {"tokens": 7}}}`:                        "active ai(tokens=7) ai(tokens=7)",
		`{"tier": "pro", "quota": {"requests": 3}, "organization": {"id": 1, "tier": "ai"}}`:       "active pro(requests=3) ai()",
		`{"organization": {"id": "listed", "tier": "flat", "quota": {"tokens": 7}}}`:               "active ai@9(tokens=7) ai@9(tokens=7)",
		`{"organization": {"id": "listed", "quota": {"tokens": 7}}}`:                               "active ai@9(tokens=7) ai@9(tokens=7)",
		`{"tier": "pro", "organization": {"id": null, "quota": {"requests": null}}}`:               "active pro()",
		`{"limits": "=5/1m", "quota": {"requests": null}}`:                                         "active =5/1m()",
		`{"status": "suspended", "tier": "pro", "quota": {"requests": 0}}`:                         "suspended pro()",
		`{"status": "revoked", "tier": "flat", "quota": {"requests": 5}}`:                          "revoked flat()",
		`{"quota": 5, "organization": {"id": 1, "status": "suspended", "quota": {"x": 1}}}`:        "suspended",
		`{"organization": {"id": 1, "tier": "ai", "status": "suspended", "quota": {"tokens": 1}}}`: "suspended ai(tokens=1) ai(tokens=1)",
	}
	for _, absent := range []string{`null`, `{}`, `[]`, `""`, `false`, `{"requests": null, "other": ""}`, `{"requests": 0, "requests": null}`} {
		cases[`{"tier": "pro", "quota": `+absent+`}`] = "active pro()"
	}
	for _, number := range []string{`150000`, `"150000"`, `150000.0`, `1.5e5`, `"150000.00"`} {
		cases[`{"tier": "pro", "quota": {"tokens": null, "requests": `+number+`}}`] = "active pro(requests=150000)"
	}
	for entry, want := range cases {
		r, err := decodeEntry(value(entry), Hash{}, p)
		a, _ := r.resolve(p)
		if got := describeQuotas(a); err != nil || got != want || len(ignoredFields(value(entry))) > 0 {
			t.Errorf("%s: got %q, %v, want %q", entry, got, err, want)
		}
		copied, _ := recordOf(p, &a)
		if b, _ := copied.resolve(p); describeQuotas(b) != want {
			t.Errorf("%s: another cache's copy is %q", entry, describeQuotas(b))
		}
		if n := testing.AllocsPerRun(10, func() { _, _ = r.resolve(p) }); n > 0 && a.Status == policy.Active {
			t.Errorf("%s: resolving it allocates %v times", entry, n)
		}
	}
}

func TestInvalidQuotas(t *testing.T) {
	p := decodingPolicy(t, quotaTiers)
	const secret = "sk_live_4eC39HqLyjWDarjtT1zdp7dc"
	cases := map[string]string{
		`{"tier": "pro", "quota": 150000}`:                                           "quota: must be a JSON object",
		`{"tier": "pro", "quota": "{\"requests\": 5}"}`:                              "quota: must be a JSON object",
		`{"tier": "pro", "quota": {"a=1,b": 5}}`:                                     "quota: each name must be",
		`{"tier": "pro", "quota": {"` + secret + `": 5}}`:                            "has no meter with this name",
		`{"tier": "pro", "quota": {"` + secret + `": 0}}`:                            "must be a whole number",
		`{"tier": "flat", "quota": {"requests": 5}}`:                                 "quota.requests: the tier flat has no calendar_month window",
		`{"tier": "pro", "quota": {"tokens": 5}}`:                                    "quota.tokens: the tier pro has no meter",
		`{"tier": "ai", "quota": {"images": 5}}`:                                     "quota.images: this meter has no calendar_month window",
		`{"limits": "=5/1m", "quota": {"requests": 5}}`:                              "quota: cannot be combined with limits",
		`{"quota": {"requests": 5}, "organization": {"id": 1, "tier": "pro"}}`:       "put the quota on the organization",
		`{"organization": {"id": 1, "tier": "pro", "quota": {"requests": 0}}}`:       "organization.quota.requests: must be",
		`{"organization": {"id": "small", "tier": "pro", "quota": {"requests": 5}}}`: "organization: quota.requests: the tier flat",
	}
	for _, limit := range []string{`0`, `"0"`, `-1`, `1.5`, `1000000001`, `1e999`, `"NaN"`, `"many"`, `true`, `[5]`} {
		cases[`{"tier": "pro", "quota": {"requests": `+limit+`}}`] = "quota.requests: must be a whole number from 1 to 1000000000"
	}
	for entry, want := range cases {
		r, err := decodeEntry(value(entry), Hash{}, p)
		if r.exists() || err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%s: got %v, want %q", entry, err, want)
		}
	}
}

func TestARevokedKeyWithAnInvalidQuotaDoesNotDescribeItsOrganization(t *testing.T) {
	entry := `{"status": "revoked", "organization": {"id": 1, "tier": "flat", "quota": {"requests": 5}}}`
	if r, err := decodeEntry(value(entry), Hash{}, decodingPolicy(t, quotaTiers)); err != nil || r.describedOrganization() != "" {
		t.Errorf("got %q, %v", r.describedOrganization(), err)
	}
}

// The manual's figure for the memory of a cached key depends on this size class.
func TestAnEntryFitsIn128Bytes(t *testing.T) {
	if size := unsafe.Sizeof(entry{}); size > 128 {
		t.Errorf("it has %d", size)
	}
}

func TestDecodeOrganization(t *testing.T) {
	for raw, want := range map[string]string{
		` {"id": 17, "tier": null, "status": "", "other": 1} `:                                                             "{17   unknown 0 } <nil>",
		`{"id": "o", "tier": "pro", "name": "A  B", "status": "Suspended", "renews_on": "07", "quota": {"requests": "5"}}`: "{o pro A B suspended 7 requests=5} <nil>",
		`{"id": "o", "limits": "=5/1m"}`:                                                                                   "{o =5/1m  unknown 0 } <nil>",
		`{"id": "o", "quota": {"requests": 0}}`:                                                                            "{o   unknown 0 } quota.requests: must be",
		`{"tier": "pro"}`:                                                                                                  "} id: is required",
		`"o"`:                                                                                                              "} must be a JSON object",
		`{"id": `:                                                                                                          "} must be a JSON object",
		``:                                                                                                                 "} must be a JSON object",
	} {
		if got := fmt.Sprintln(DecodeOrganization([]byte(raw))); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", raw, got, want)
		}
	}
}
