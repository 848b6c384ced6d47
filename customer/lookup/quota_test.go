package lookup

import (
	"fmt"
	"strings"
	"testing"
	"unsafe"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

const quotaTiers = `  flat: {windows: [{limit: 60}], meters: {images: unlimited, tokens: unlimited}}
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
		`{"status": "suspended", "tier": "pro", "quota": {"requests": 0}}`:                         "suspended pro(requests=1)",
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
		o := decodeEntry(value(entry), Hash{}, p)
		r, err := o.record, o.invalid
		a, _ := r.resolve(p)
		if got := describeQuotas(a); err != nil || o.warnings != nil || got != want || len(ignoredFields(value(entry))) > 0 {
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

func TestQuotasThatApplyOnlyInPart(t *testing.T) {
	p := decodingPolicy(t, quotaTiers)
	const secret = "sk_live_4eC39HqLyjWDarjtT1zdp7dc"
	type result struct {
		limit   uint32 // of the last window
		warning string
	}
	cases := map[string]result{
		`{"tier": "pro", "quota": 150000}`:                                           {1000, "quota: must be a JSON object"},
		`{"tier": "pro", "quota": "{\"requests\": 5}"}`:                              {1000, "quota: must be a JSON object"},
		`{"tier": "pro", "quota": {"a=1,b": 5, "requests": 7}}`:                      {7, "quota: each name must be"},
		`{"tier": "pro", "quota": {"` + secret + `": 5}}`:                            {1000, "has no windows for a meter with this name"},
		`{"tier": "pro", "quota": {"` + secret + `": -1}}`:                           {1000, "must be a whole number"},
		`{"tier": "flat", "quota": {"requests": 5}}`:                                 {60, "quota.requests: the tier flat has no calendar_month window"},
		`{"tier": "pro", "quota": {"tokens": 5, "requests": 7}}`:                     {7, "quota.tokens: the tier pro has no windows for a meter"},
		`{"tier": "ai", "quota": {"images": 5}}`:                                     {1000, "quota.images: this meter has no calendar_month window"},
		`{"tier": "ai", "quota": {"requests": 7, "tokens": "many"}}`:                 {7, "quota.tokens: must be a whole number"},
		`{"limits": "=5/1m", "quota": {"requests": 7}}`:                              {5, "quota: cannot be combined with limits"},
		`{"quota": {"requests": 5}, "organization": {"id": 1, "tier": "pro"}}`:       {1000, "put the quota on the organization"},
		`{"organization": {"id": 1, "tier": "pro", "quota": {"requests": 0}}}`:       {1, "organization.quota.requests: counts as 1,"},
		`{"organization": {"id": "small", "tier": "pro", "quota": {"requests": 5}}}`: {60, "organization.quota.requests: the tier flat"},
	}
	for text, limit := range map[string]uint32{
		`0`: 1, `"0"`: 1, `2.5`: 2, `1000000001`: 1e9, `1e999`: 1e9, `-1`: 1000, `"NaN"`: 1000, `"many"`: 1000, `true`: 1000, `[5]`: 1000,
	} {
		cases[`{"tier": "pro", "quota": {"requests": `+text+`}}`] = result{limit, "must be a whole number from 1 to 1000000000"}
	}
	for entry, want := range cases {
		o := decodeEntry(value(entry), Hash{}, p)
		a, err := o.record.resolve(p)
		if o.invalid != nil || err != nil {
			t.Fatalf("%s: %v, %v", entry, o.invalid, err)
		}
		windows, warnings := a.Tier.Windows(), strings.Join(o.warnings, "; ")
		if got := windows[len(windows)-1].Limit; got != want.limit || !strings.Contains(warnings, want.warning) || strings.Contains(warnings, secret) {
			t.Errorf("%s: got %d and %q, want %v", entry, got, warnings, want)
		}
	}
}

func TestARevokedKeyWithAnInvalidTierDoesNotDescribeItsOrganization(t *testing.T) {
	o := decodeEntry(`{"status": "revoked", "organization": {"id": 1, "tier": "gold"}}`, Hash{}, decodingPolicy(t, quotaTiers))
	if o.invalid != nil || o.record.describedOrganization() != "" {
		t.Errorf("got %q, %v", o.record.describedOrganization(), o.invalid)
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
		`{"id": "o", "status": "canceled", "quota": {"requests": 2e9}}`:                                                    "{o   suspended 0 requests=1000000000} <nil>",
		`{"id": "o", "quota": {"requests": -1}}`:                                                                           "{o   unknown 0 } quota.requests: must be",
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
