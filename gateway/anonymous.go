package gateway

import (
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/client"
)

// A tierGuess remembers that the nodes lack the usual tier for addresses. A gateway without a policy file learns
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
	return r.anonymous.Named
}

// correctTierGuess returns true if err says that the nodes lack the tier which the gateway has guessed
// for an address. The caller then asks again without a tier, as later requests do for a while.
func (r *rules) correctTierGuess(guessed string, err error) bool {
	if err == nil || guessed == "" || !r.guessesAnonymousTier() {
		return false
	}
	if e, ok := errors.AsType[*client.Error](err); !ok || !strings.HasSuffix(e.Field, "/tier") {
		return false
	}
	r.guess.wrongUntil.Store(time.Now().Add(guessAgainAfter).UnixNano())
	return true
}
