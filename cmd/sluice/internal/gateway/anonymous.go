package gateway

import (
	"cmp"
	"errors"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/lookedup"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

// This file chooses the tier for requests without a key. If the configuration names none, that is
// usualAnonymousTier, or else the policy's default tier. If there is neither, each gateway counts
// addresses by itself, with lastResortLimits.
const (
	usualAnonymousTier = lookedup.AddressTier
	lastResortLimits   = "=60/1m"
)

// An anonymousTier says how requests without a key are counted.
type anonymousTier struct {
	named string        // to send to the nodes; "": they have no tier for addresses
	local *limiter.Tier // for the gateway's own count, if the nodes can't count an address
}

// anonymousTier returns an error if the policy rules out Anonymous.Tier. Without a policy file, only
// the nodes can tell whether a tier exists.
func (c *Config) anonymousTier() (anonymousTier, error) {
	named := cmp.Or(c.Anonymous.Tier, usualAnonymousTier)
	tier, err := c.Policy.OfCall(named)
	switch {
	case err == nil:
	case c.Policy.BuiltIn() && policy.IsCallLimits(named):
		tier, err = policy.ParseCallLimits(named)
	case c.Policy.BuiltIn() && errors.Is(err, policy.ErrUnknownTier):
		tier, err = policy.ParseCallLimits(lastResortLimits)
		return anonymousTier{named, tier}, err
	case c.Anonymous.Tier != "":
	case c.Policy.DefaultTier() != nil:
		tier, err = c.Policy.DefaultTier(), nil
	default:
		tier, err = policy.ParseCallLimits(lastResortLimits)
		return anonymousTier{local: tier}, err
	}
	if err != nil {
		return anonymousTier{}, err
	}
	return anonymousTier{tier.Name(), tier}, nil
}

// A tierGuess remembers that the nodes lack usualAnonymousTier. A gateway without a policy file learns
// that only from their error.
type tierGuess struct {
	wrongUntil atomic.Int64 // in Unix nanoseconds
}

// guessAgainAfter is how long it takes to notice that the tier was added. A wrong guess costs one more call.
const guessAgainAfter = 10 * time.Second

// guessesAnonymousTier reports whether the gateway can't know if the nodes have the tier for addresses.
func (r *rules) guessesAnonymousTier() bool { return r.Policy.BuiltIn() && r.Anonymous.Tier == "" }

// addressTierName returns the tier to send to the nodes for an address.
func (r *rules) addressTierName() string {
	if r.guessesAnonymousTier() && time.Now().UnixNano() < r.guess.wrongUntil.Load() {
		return ""
	}
	return r.anonymous.named
}

// correctTierGuess gives the caller the nodes' default tier and returns true, if err says that they
// lack the tier which the gateway has guessed for an address.
func (x *exchange) correctTierGuess(err error) bool {
	if err == nil || !x.caller.address || x.caller.named == "" || !x.rules.guessesAnonymousTier() {
		return false
	}
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Field != "/tier" {
		return false
	}
	x.rules.guess.wrongUntil.Store(time.Now().Add(guessAgainAfter).UnixNano())
	x.caller.named = ""
	return true
}
