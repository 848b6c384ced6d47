package client_test

import (
	"slices"
	"testing"

	"github.com/overten/sluice/client"
)

func TestTightestPrefersEnforcedLimits(t *testing.T) {
	// decision has half of each limit left. 0 stands for no limit.
	decision := func(shadow bool, requests, tokens uint32) client.Decision {
		return client.Decision{
			Allowed: true, Exactness: client.Exact, Shadow: shadow, Limit: requests, Remaining: requests / 2,
			Meters: map[string]client.MeterState{"tokens": {Limit: tokens, Remaining: tokens / 2}},
		}
	}
	type shown struct {
		shadow           bool
		requests, tokens uint32
	}
	for name, tt := range map[string]struct {
		each []client.Decision
		want shown
	}{
		"both are enforced":          {[]client.Decision{decision(true, 4, 40), decision(false, 100, 900)}, shown{false, 100, 900}},
		"only requests are enforced": {[]client.Decision{decision(true, 4, 40), decision(false, 100, 0)}, shown{false, 100, 40}},
		"only the meter is enforced": {[]client.Decision{decision(true, 4, 40), decision(false, 0, 900)}, shown{true, 4, 900}},
		"all are shadows":            {[]client.Decision{decision(true, 4, 900), decision(true, 100, 40)}, shown{true, 4, 40}},
		"no limit on requests":       {[]client.Decision{decision(true, 0, 40), decision(false, 0, 0)}, shown{false, 0, 40}},
		"shadows without that limit": {[]client.Decision{decision(true, 0, 40), decision(true, 0, 0)}, shown{true, 0, 40}},
	} {
		for range 2 {
			slices.Reverse(tt.each)
			var grants client.AllGrant
			for _, d := range tt.each {
				grants.Each = append(grants.Each, client.Grant{Granted: true, Exactness: client.Exact, Decision: d})
			}
			for _, d := range []client.Decision{client.AllDecision{Each: tt.each}.Tightest(), grants.Tightest().Decision} {
				if got := (shown{d.Shadow, d.Limit, d.Meters["tokens"].Limit}); got != tt.want {
					t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
				}
			}
		}
	}
}
