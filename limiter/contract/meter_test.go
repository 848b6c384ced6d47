package contract

import (
	"maps"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestMeterNames(t *testing.T) {
	for name, valid := range map[string]bool{
		"tokens": true, "input-tokens": true, "gpt4": true, "a": true, strings.Repeat("a", 32): true,
		"": false, "requests": false, "Tokens": false, "4o": false, "-a": false, "a_b": false, "a b": false, "é": false, "aéa": false,
		strings.Repeat("a", 33): false,
	} {
		if err := CheckMeterName(name); (err == nil) != valid {
			t.Errorf("%q: %v, want valid = %t", name, err, valid)
		}
	}
}

func TestParseUnits(t *testing.T) {
	for text, want := range map[string]uint32{
		"5": 5, "5.0": 5, "5.": 5, "007": 7, "2.5": 3, ".5": 1, "0.0": 0, "0e300": 0, "1e-05": 1, "5e-324": 1, "1.0E7": 10_000_000,
		"1.25e+1": 13, "1200e-2": 12, "5.00000000000000000000000000000000001": 6, "4294967294.1": 1<<32 - 1,
	} {
		if got, ok := ParseUnits(text); !ok || got != want {
			t.Errorf("%q: %d, %t, want %d", text, got, ok, want)
		}
	}
	for _, text := range []string{"", ".", "e5", "5e", "NaN", "Inf", "-1", "-0.5", "+1", "0x10", "1_000", "2,5", "1.2.3", "1e1.5", "4294967295.1", "1e10", "1e99999"} {
		if got, ok := ParseUnits(text); ok {
			t.Errorf("%q was read as %d", text, got)
		}
	}
}

func TestParseCost(t *testing.T) {
	for text, want := range map[string]struct {
		cost   uint32
		meters map[string]uint32
	}{
		"7":                         {7, nil},
		"1;tokens=2000":             {1, map[string]uint32{"tokens": 2000}},
		"0; search = 1 ;tokens=0":   {0, map[string]uint32{"search": 1, "tokens": 0}},
		"5.0;tokens=2.5":            {5, map[string]uint32{"tokens": 3}},
		"tokens=5":                  {1, map[string]uint32{"tokens": 5}},
		"2;input-tokens=4294967295": {2, map[string]uint32{"input-tokens": 1<<32 - 1}},
	} {
		cost, meters, err := ParseCost(text)
		if err != nil || cost != want.cost || !maps.Equal(meters, want.meters) {
			t.Errorf("%q: %d, %v, %v, want %v", text, cost, meters, err, want)
		}
	}
	for text, want := range map[string]string{
		"": "positive number", "-1": "positive number", "1;2": "positive number", "1;": "positive number", "1,tokens=5": "small letter",
		"1;tokens=": "positive number", "1;tokens=NaN": "positive number", "a=1;a=2": "twice", "1;requests=1": "requests", "1;sk_live_1=1": "small letter",
		"a=1;b=1;c=1;d=1;e=1;f=1;g=1;h=1;i=1": "at most 8",
	} {
		if _, _, err := ParseCost(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "sk_live") {
			t.Errorf("%q: %v, want an error with %q", text, err, want)
		}
	}
}

func TestHeadersOfAMeter(t *testing.T) {
	h, now := http.Header{}, time.Unix(1000, 0)
	RateLimit{Limit: 100, Remaining: 7, Reset: 1500 * time.Millisecond, RetryAfter: time.Second}.SetMeter(h, "input-tokens", now)
	RateLimit{}.SetMeter(h, "unlimited", now)
	if got := h.Get("X-RateLimit-Remaining-Input-Tokens"); got != "7" {
		t.Errorf("remaining is %q, want 7", got)
	}
	Spell(h)
	want := http.Header{"X-RateLimit-Limit-Input-Tokens": {"100"}, "X-RateLimit-Remaining-Input-Tokens": {"7"}, "X-RateLimit-Reset-Input-Tokens": {"1002"}}
	if !reflect.DeepEqual(h, want) {
		t.Errorf("headers are %v, want %v", h, want)
	}
}
