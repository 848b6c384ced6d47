package contract_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/limiter/contract"
)

func TestDenial(t *testing.T) {
	for reason, want := range map[string]struct {
		code   contract.Code
		status int
	}{
		"RATE_LIMITED":               {contract.RateLimitExceeded, 429},
		"rate_limited":               {contract.RateLimitExceeded, 429},
		"REASON_RATE_LIMITED":        {contract.RateLimitExceeded, 429},
		"REASON_CONCURRENCY_LIMITED": {contract.RateLimitExceeded, 429},
		"REASON_COST_EXCEEDS_LIMIT":  {contract.ValidationError, 422},
		"REASON_KEY_UNKNOWN":         {contract.InvalidAPIKey, 401},
		"REASON_KEY_REVOKED":         {contract.InvalidAPIKey, 401},
		"REASON_KEY_SUSPENDED":       {contract.Forbidden, 403},
		"REASON_TABLE_FULL":          {contract.ServiceUnavailable, 503},
		"REASON_OF_A_NEWER_VERSION":  {contract.ServiceUnavailable, 503},
	} {
		if got := contract.Denial(reason); got.Code != want.code || got.Status() != want.status {
			t.Errorf("%s: %v (%d), want %v (%d)", reason, got.Code, got.Status(), want.code, want.status)
		}
	}
}

// A client that is told to wait for a run of a tier without runs would ask for ever.
func TestDenialOfRunsThatTheTierLacks(t *testing.T) {
	for wait, want := range map[time.Duration]contract.Code{0: contract.Forbidden, time.Millisecond: contract.RateLimitExceeded} {
		if got := contract.RunDenial("REASON_CONCURRENCY_LIMITED", wait); got.Code != want {
			t.Errorf("a wait of %v: %v, want %v", wait, got.Code, want)
		}
	}
	if got := contract.RunDenial("REASON_KEY_REVOKED", 0); got.Code != contract.InvalidAPIKey {
		t.Errorf("a revoked key: %v", got.Code)
	}
}

func TestNameMeter(t *testing.T) {
	for _, c := range []struct{ reason, deniedBy, want string }{
		{"RATE_LIMITED", "search", "Too many requests for the search limit. Please wait a moment and try again."},
		{"COST_EXCEEDS_LIMIT", "tokens", "/cost: this request costs more than the tier's tokens limit, so it can never pass."},
		{"RATE_LIMITED", contract.Requests, ""},
		{"RATE_LIMITED", "", ""},
		{"CONCURRENCY_LIMITED", "tokens", contract.Denial("CONCURRENCY_LIMITED").Message},
	} {
		if got := contract.NameMeter(contract.Denial(c.reason), c.deniedBy).Message; got != c.want {
			t.Errorf("%s by %q: %q, want %q", c.reason, c.deniedBy, got, c.want)
		}
	}
}
