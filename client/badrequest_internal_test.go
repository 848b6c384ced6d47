package client

import (
	"errors"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/overten/sluice/client/internal/tierfield"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// The client refuses the limits that nodes cannot read, with the same code, and no others.
func TestLimitsAreReadAsNodesDo(t *testing.T) {
	racetest.InOneGoroutine(t)
	const (
		window  = `(60|1000000000)/(1m|1h30m|30d|10ms|60s)`
		windows = window + `(,` + window + `){0,4}`
	)
	mistakes := []string{"", "0", "1", "9", "+", ".", "d", "m", "s", "u", "/", ",", ";", "=", " ", ";5", ";a=1/1s"}
	rapid.Check(t, func(t *rapid.T) {
		right := rapid.StringMatching(`=`+windows+`(;(0|5|100000))?(;[ab]=`+window+`){0,2}`).Draw(t, "limits")
		for i := 1; i <= len(right); i++ {
			for _, mistake := range mistakes {
				for _, text := range []string{right[:i] + mistake + right[i:], right[:i] + mistake + right[min(i+1, len(right)):]} {
					req := CheckRequest{Key: "k", Tier: text}
					refused := req.validate() != nil || req.refusal() != nil
					_, err := policy.ParseCallLimits(text)
					growsTooLong := err != nil && strings.Contains(err.Error(), "when each period has a single unit")
					if refused != (err != nil) && !growsTooLong {
						t.Fatalf("%q: the client refuses it: %v; nodes: %v", text, refused, err)
					}
					if wrong, ok := errors.AsType[*policy.CallLimitsError](err); ok && req.validate() == nil && !growsTooLong {
						if code := req.refusal().Code; (code == contract.ValidationError) != wrong.OutOfRange {
							t.Fatalf("%q: the client says %s; nodes: %+v", text, code, *wrong)
						}
					}
				}
			}
		}
	})
}

func TestBoundsAreThoseOfNodes(t *testing.T) {
	got := [...]any{
		uint32(maxUnits), minTTL, maxTTL, tierfield.MinPeriod, tierfield.MaxPeriod, tierfield.MaxWindows, tierfield.MaxRuns,
		tierfield.Organization, tierfield.MaxRenewalDay,
	}
	want := [...]any{
		uint32(limiter.MaxCost), limiter.MinTTL, limiter.MaxTTL, limiter.MinPer, limiter.MaxPer, limiter.MaxWindows, limiter.MaxConcurrent,
		policy.OrganizationTier, limiter.MaxRenewalDay,
	}
	if got != want {
		t.Errorf("%v, want %v", got, want)
	}
}
