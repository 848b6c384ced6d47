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

func TestParseCost(t *testing.T) {
	for text, want := range map[string]struct {
		cost   uint32
		meters map[string]uint32
	}{
		"7":                         {7, nil},
		"1;tokens=2000":             {1, map[string]uint32{"tokens": 2000}},
		"0; search = 1 ;tokens=0":   {0, map[string]uint32{"search": 1, "tokens": 0}},
		"tokens=5":                  {1, map[string]uint32{"tokens": 5}},
		"2;input-tokens=4294967295": {2, map[string]uint32{"input-tokens": 1<<32 - 1}},
	} {
		cost, meters, err := ParseCost(text)
		if err != nil || cost != want.cost || !maps.Equal(meters, want.meters) {
			t.Errorf("%q: %d, %v, %v, want %v", text, cost, meters, err, want)
		}
	}
	for text, want := range map[string]string{
		"": "whole number", "-1": "whole number", "1;2": "whole number", "1;": "whole number", "1,tokens=5": "small letter",
		"1;tokens=": "whole number", "1;tokens=1.5": "whole number", "a=1;a=2": "twice", "1;requests=1": "requests", "1;sk_live_1=1": "small letter",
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
