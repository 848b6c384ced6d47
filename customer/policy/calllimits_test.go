package policy

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

const callLimited = `
tiers:
  free: {windows: [{limit: 10}]}
  gold: {windows: [{limit: 100}]}
default_tier: free
call_limits: {limit: 1000, per: 1d, concurrent: 5}
keys:
  - {sha256: %s, tier: gold}
`

func TestResolveCallLimits(t *testing.T) {
	p := mustParse(t, fmt.Sprintf(callLimited, HashKey("listed")))
	for _, c := range []struct{ key, tier, want string }{
		{"k", "=60/1m", "=60/1m"},
		{"k", "=60/60s", "=60/1m"},
		{"k", "=1000/1d;5", "=1000/1d;5"},
		{"k", "", "free"},
		{"listed", "=60/1m", "gold"}, // the directory's tier wins
	} {
		r, err := p.Resolve(c.key, c.tier)
		if err != nil || r.Tier.Name() != c.want || r.Status != Active {
			t.Errorf("%s with %q: %+v, %v; want %s", c.key, c.tier, r, err, c.want)
		}
	}
	for tier, want := range map[string]string{
		"=1001/1m":   "a limit is 1001, and the policy's call_limits allow up to 1000",
		"=60/25h":    "a period is 25h, and the policy's call_limits allow up to 1d",
		"=60/1m;6":   "the runs are 6, and the policy's call_limits allow up to 5",
		"=60 a/1m":   "the limit of window 1 must be a whole number in decimal digits",
		"=0/1m":      "the limit of window 1 must be from 1 to 1000000000",
		"=1/1m,5/9s": "",
	} {
		for _, key := range []string{"k", "listed"} {
			_, err := p.Resolve(key, tier)
			var wrong *CallLimitsError
			if want == "" && err == nil {
				continue
			}
			if !errors.As(err, &wrong) || wrong.Text != want {
				t.Errorf("%s with %q: %v, want %q", key, tier, err, want)
			}
		}
	}
	if _, err := Default().Resolve("k", "=60/1m"); err == nil || !strings.Contains(err.Error(), "the policy has no call_limits") {
		t.Errorf("without call_limits: %v", err)
	}
	known := mustParse(t, "tiers: {free: {windows: [{limit: 10}]}}\nrequire_known_keys: true\ncall_limits: {}\n")
	if r, err := known.Resolve("k", "=60/1m"); err != nil || r.Status != Unknown {
		t.Errorf("an unknown key with limits: %+v, %v", r, err)
	}
}

// Another node has judged the limits by its own policy.
func TestCallLimitsOfAnotherNode(t *testing.T) {
	for name, p := range map[string]*Policy{"without call_limits": Default(), "with lower ones": mustParse(t, "tiers: {free: {windows: [{limit: 10}]}}\ncall_limits: {limit: 5}\n")} {
		if tier, ok := p.ByRef("=60/1m"); !ok || tier.Limit() != 60 {
			t.Errorf("%s: %v, %v", name, tier, ok)
		}
		if tier, ok := p.ByRef("=60/1x"); ok || tier != nil {
			t.Errorf("%s: bad limits are the tier %v", name, tier)
		}
	}
}

func TestCallLimitsBoundWindows(t *testing.T) {
	const tiers = "tiers: {free: {windows: [{limit: 10, per: 1m}]}}\n"
	for fields, want := range map[string]time.Duration{"": time.Minute, "call_limits: {per: 1h}": time.Hour, "call_limits: {per: 1s}": time.Minute, "call_limits: {}": 30 * day} {
		if got := mustParse(t, tiers+fields).Longest(); got != want {
			t.Errorf("%q: the longest window is %v, want %v", fields, got, want)
		}
	}
}

// Memory stays bounded whatever callers bring, and all of it is right.
func TestParsedLimitsAreBounded(t *testing.T) {
	p := mustParse(t, "tiers: {free: {windows: [{limit: 10}]}}\ncall_limits: {}\n")
	var all sync.WaitGroup
	for worker := range 4 {
		all.Go(func() {
			for i := range 3 * parsedSets * parsedInSet {
				limit := (i*7+worker)%20_000 + 1
				text := []byte(fmt.Sprintf("=%d/60s", limit))
				r, err := p.Resolve("k", string(text))
				if err != nil || r.Tier.Limit() != uint32(limit) {
					t.Errorf("%s: %v, %v", text, r.Tier, err)
					return
				}
			}
		})
	}
	all.Wait()
	texts := 0
	for i := range p.parsed.sets {
		for j := range p.parsed.sets[i] {
			if p.parsed.sets[i][j].Load() != nil {
				texts++
			}
		}
	}
	if texts < parsedSets*parsedInSet*9/10 {
		t.Errorf("%d texts are kept, there is room for %d", texts, parsedSets*parsedInSet)
	}
}

func TestResolveCallLimitsAllocatesNothing(t *testing.T) {
	p := mustParse(t, "tiers: {free: {windows: [{limit: 10}]}}\ncall_limits: {}\n")
	if n := testing.AllocsPerRun(1000, func() { _, _ = p.Resolve("k", "=60/60s,1000/1h;5") }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkResolveCallLimits(b *testing.B) {
	p := mustParse(b, "tiers: {free: {windows: [{limit: 10}]}, enterprise: {windows: [{limit: 600}]}}\ndefault_tier: free\ncall_limits: {}\n")
	for _, tier := range []string{"enterprise", "=600/1m", "=60/1m,1000/1h;5"} {
		b.Run(tier, func(b *testing.B) {
			for b.Loop() {
				_, _ = p.Resolve("k", tier)
			}
		})
	}
	b.Run("new limits", func(b *testing.B) {
		for b.Loop() {
			_, _ = ParseCallLimits("=60/1m,1000/1h;5")
		}
	})
}
