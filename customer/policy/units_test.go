package policy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

func TestParsePer(t *testing.T) {
	for s, want := range map[string]time.Duration{
		"1m": time.Minute, "1s": time.Second, "500ms": 500 * time.Millisecond, "10m": 10 * time.Minute,
		"1m30s": 90 * time.Second, "1.5s": 1500 * time.Millisecond, "1d": 24 * time.Hour, "30d": 720 * time.Hour,
		"0d": 0, "106751d": 106751 * 24 * time.Hour,
	} {
		if got, ok := ParsePeriod(s); !ok || got != want {
			t.Errorf("ParsePeriod(%q) = %v, %v; want %v", s, got, ok, want)
		}
	}
	for _, s := range []string{"", "d", "60", "1 m", "m", "1M", "-1d", "+1d", "1.5d", "1d12h", "106752d", "99999999999999999999d", "1e3s", "9999999999h"} {
		if got, ok := ParsePeriod(s); ok {
			t.Errorf("ParsePeriod(%q) = %v, want none", s, got)
		}
	}
}

func TestFormatPer(t *testing.T) {
	for d, want := range map[time.Duration]string{
		time.Minute: "1m", 10 * time.Minute: "10m", time.Hour: "1h", 70 * time.Minute: "1h10m", time.Second: "1s",
		3601 * time.Second: "1h0m1s", 10 * time.Millisecond: "10ms", 24 * time.Hour: "1d", 36 * time.Hour: "36h", 0: "0s", -time.Minute: "-1m",
	} {
		if got := limiter.FormatPeriod(d); got != want {
			t.Errorf("limiter.FormatPeriod(%v) = %q, want %q", d, got, want)
		}
		if back, ok := ParsePeriod(want); !ok || back != d {
			t.Errorf("ParsePeriod(%q) = %v, %v; want %v", want, back, ok, d)
		}
	}
}

func TestSpelledOutValues(t *testing.T) {
	const file = "tiers: {t: {max_body: 25MB, windows: [{limit: 10000, per: 15m}, {limit: 5, per: 7d}, {limit: 9, per: calendar_day}]}}\n" +
		"call_limits: {per: 1h}\nkey_lookup: {url: 'https://app.example/keys', ttl: 2s}"
	plain := mustParse(t, file)
	if plain.NewerFields() != nil {
		t.Errorf("plain values need %v", plain.NewerFields())
	}
	for old, spellings := range map[string][]string{
		"25MB": {"25 MB", "25mb", "25_000_000"}, "10000": {"10k", "10_000", "'10000'", "'10,000'", "1e4", "+10000", "10000.0"},
		"15m": {"15 minutes", "15min", "' 15m'"}, "7d": {"7 days", "week", "6d24h"}, "1h": {"hour", "1H"}, "2s": {"2 s"},
		"calendar_day": {"calendar day", "Calendar-Day", "1 calendar day"},
	} {
		for _, spelling := range spellings {
			p := mustParse(t, strings.Replace(file, old, spelling, 1))
			if p.Fingerprint() != plain.Fingerprint() || !slices.Equal(p.NewerFields(), []string{spelledOut}) {
				t.Errorf("%s is not read as %s, or its newer fields are %v", spelling, old, p.NewerFields())
			}
		}
	}
}

func TestAmbiguousPeriodsNameTheChoices(t *testing.T) {
	for per, choices := range map[string][]string{
		"1M": {"1m", "calendar_month", "30d"}, "15M": {"15m", "30d"}, "day": {"calendar_day", "1d"}, "Daily": {"calendar_day", "1d"},
		"month": {"calendar_month", "30d"}, "1 month": {"calendar_month", "30d"}, "monthly": {"calendar_month", "30d"},
	} {
		_, err := Parse([]byte(tierWith("{windows: [{limit: 1, per: " + per + "}]}")))
		for _, want := range append(choices, "is ambiguous") {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %s", per, err, want)
			}
		}
	}
}

func TestPerRequestLimitsAreNotSpelledOut(t *testing.T) {
	for _, text := range []string{"=10k/1m", "=1_000/1m", "=5/1w", "=5/1d12h", "=5/h", "=5/1H", "=5/15min", "=5/1 m"} {
		if _, err := ParseCallLimits(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}
