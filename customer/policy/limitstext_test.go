package policy

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

func TestParseCallLimits(t *testing.T) {
	for text, name := range map[string]string{
		"=60/1m":                   "=60/1m",
		"=60/60s":                  "=60/1m",
		"=60/60000ms":              "=60/1m",
		"=1/10ms":                  "=1/10ms",
		"=5/1500ms":                "=5/1500ms",
		"=5/1m30s":                 "=5/90s",
		"=5/90m":                   "=5/90m",
		"=5/1h30m":                 "=5/90m",
		"=5/24h":                   "=5/1d",
		"=1000000000/30d":          "=1000000000/30d",
		"=60/1m,1000/1h":           "=60/1m,1000/1h",
		"=1000/1h,60/1m":           "=1000/1h,60/1m",
		"=60/1m;5":                 "=60/1m;5",
		"=60/1m;0":                 "=60/1m",
		"=60/1m;100000":            "=60/1m;100000",
		"=1/1s,2/1m,3/1h,4/1d;100": "=1/1s,2/1m,3/1h,4/1d;100",
	} {
		tier, err := ParseCallLimits(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if tier.Name() != name || tier.Ref() != name {
			t.Errorf("%s is called %s, want %s", text, tier.Name(), name)
		}
	}
	tier, err := ParseCallLimits("=60/1m,1000/1h30m;7")
	if err != nil {
		t.Fatal(err)
	}
	want := []limiter.Window{{Limit: 60, Per: time.Minute}, {Limit: 1000, Per: 90 * time.Minute}}
	if w := tier.Windows(); len(w) != 2 || w[0] != want[0] || w[1] != want[1] || tier.Concurrent() != 7 || tier.Shadow() || tier.MaxBody() != 0 {
		t.Errorf("windows %v, %d runs, shadow %v, %d bytes", w, tier.Concurrent(), tier.Shadow(), tier.MaxBody())
	}
}

func TestBadCallLimits(t *testing.T) {
	const (
		unreadable = false
		outOfRange = true
	)
	for text, kind := range map[string]bool{
		"": unreadable, "60/1m": unreadable, "=": unreadable, "=60": unreadable, "=60/": unreadable, "=/1m": unreadable, "==60/1m": unreadable,
		"=-1/1m": unreadable, "=+1/1m": unreadable, "=1.5/1m": unreadable, "=1e3/1m": unreadable, "=0x10/1m": unreadable, "=1_000/1m": unreadable, "=060/1m": unreadable,
		"= 60/1m": unreadable, "=60 /1m": unreadable, "=60/ 1m": unreadable, "=60/1m ": unreadable, "=60/1m, 5/1s": unreadable, "=60/1m\n": unreadable, "=60/1m\x00": unreadable,
		"=６０/1m": unreadable, "=٦٠/1m": unreadable, "=60/１m": unreadable, "=60⁄1m": unreadable,
		"=60/1": unreadable, "=60/m": unreadable, "=60/1w": unreadable, "=60/1M": unreadable, "=60/1min": unreadable, "=60/minute": unreadable, "=60/1d12h": unreadable,
		"=60/-1m": unreadable, "=60/+1m": unreadable, "=60/1.5m": unreadable, "=60/.5m": unreadable, "=60/60000000us": unreadable, "=60/60000000µs": unreadable, "=60/99999999999999999999d": unreadable,
		"=60/1m,": unreadable, "=,60/1m": unreadable, "=60/1m,,5/1s": unreadable, "=60/1m,5": unreadable, "=60/1m/5": unreadable,
		"=60/1m,70/1m": unreadable, "=60/1m,5/1s,60/60s": unreadable,
		"=60/1m;": unreadable, "=60/1m;x": unreadable, "=60/1m;-1": unreadable, "=60/1m; 5": unreadable, "=60/1m;5;5": unreadable, "=60/1m;5,5/1s": unreadable, "=;5": unreadable,

		"=0/1m": outOfRange, "=1000000001/1m": outOfRange, "=4294967297/1m": outOfRange, "=99999999999999999999999/1m": outOfRange,
		"=60/0s": outOfRange, "=60/9ms": outOfRange, "=60/31d": outOfRange, "=60/720h1ms": outOfRange,
		"=60/1m;100001": outOfRange, "=60/1m;4294967296": outOfRange, "=60/1m;99999999999999999999999": outOfRange,
		"=1/1s,2/2s,3/3s,4/4s,5/5s":                                        outOfRange,
		"=" + strings.Repeat("1", 62) + "/1m":                              outOfRange,
		"=100000000/1h1ms,100000000/1h2ms,100000000/1h3ms,100000000/1h4ms": outOfRange, // 64 bytes, but not with single units
	} {
		tier, err := ParseCallLimits(text)
		var wrong *CallLimitsError
		if !errors.As(err, &wrong) || tier != nil {
			t.Errorf("%q: %v, %v; want a CallLimitsError", text, tier, err)
			continue
		}
		if wrong.OutOfRange != kind {
			t.Errorf("%q: out of range is %v: %v", text, wrong.OutOfRange, err)
		}
	}
}

// An error must not repeat what may be a raw key in the wrong place.
func TestCallLimitsErrorsQuoteNothing(t *testing.T) {
	for _, text := range []string{"=sk_live_1234", "=60/sk_live_1234", "=60/1m;sk_live_1234", "sk_live_1234", "=60/1m,sk_live_1234/1s", "=1234/sk_live"} {
		if _, err := ParseCallLimits(text); err == nil || strings.Contains(err.Error(), "1234") || strings.Contains(err.Error(), "live") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// FuzzCallLimits holds that a text is refused, or has one spelling, which is read as the same tier.
func FuzzCallLimits(f *testing.F) {
	for _, text := range []string{"=60/1m", "=60/60s,1000/1h30m;5", "=1/10ms,2/20ms,3/30ms,4/40ms", "=0/1m", "=60/1m;", "=６0/1m"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		tier, err := ParseCallLimits(text)
		if err != nil {
			if tier != nil {
				t.Error("a tier and an error")
			}
			return
		}
		again, err := ParseCallLimits(tier.Name())
		if err != nil || again.Name() != tier.Name() || again.Concurrent() != tier.Concurrent() || len(again.Windows()) != len(tier.Windows()) {
			t.Fatalf("%q is called %q, which is %v, %v", text, tier.Name(), again, err)
		}
		for i, w := range tier.Windows() {
			if again.Windows()[i] != w {
				t.Errorf("%q: window %d is %v and %v", text, i, w, again.Windows()[i])
			}
		}
	})
}

// Limits whose equals sign was forgotten are no tier that the policy should get.
func TestLimitsWithoutTheirSign(t *testing.T) {
	if _, err := Default().Resolve("a", "60/1m"); err == nil || !strings.Contains(err.Error(), "as =60/1m") {
		t.Errorf("got %v", err)
	}
}
