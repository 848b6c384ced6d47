package httplimit

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// Bearer returns a function for [Config].Key that reads the API key from the header Authorization, as a bearer token,
// or from X-Api-Key. The tier is always "": the limiter's default, or the one that the limiter's directory has for the
// key. A request without a key, or with two different ones, gets 401: see [contract.KeyOf].
//
// With prefixes, such as sk_live_, only a token that begins with one of them is a key. Without prefixes every token is
// one, so a client can make up new keys and never reach a limit: then set require_known_keys in the limiter's policy.
func Bearer(prefixes ...string) func(*http.Request) (key, tier string, err error) {
	prefixes = slices.Clone(prefixes)
	return func(r *http.Request) (key, tier string, err error) {
		if key = contract.KeyOf(r.Header, prefixes...); key == "" {
			return "", "", contract.Error{Code: contract.InvalidAPIKey}
		}
		return key, "", nil
	}
}

// contractError returns the contract.Error in err, also if err has a pointer to one, and false if there is none.
func contractError(err error) (contract.Error, bool) {
	if e, ok := errors.AsType[contract.Error](err); ok {
		return e, true
	}
	var p *contract.Error
	if errors.As(err, &p) && p != nil {
		return *p, true
	}
	return contract.Error{}, false
}

// tiersToLog returns the tiers that the limiter was asked about for r, separated by commas: own, the tier of its key, and
// then the tier or limits of each further key. A tier that equals an API key in r's headers becomes "?", as keys must not be
// logged: Config.Key has returned key and tier in the wrong order then.
func tiersToLog(r *http.Request, own string, further []client.CheckRequest) string {
	tiers := []string{own}
	for _, check := range further {
		tiers = append(tiers, check.Tier+check.Limits.String())
	}
	keys := contract.Credentials(r.Header)
	for i, tier := range tiers {
		if slices.Contains(keys, tier) {
			tiers[i] = "?"
		}
	}
	return strings.Join(tiers, ",")
}

// withoutKey returns err, or if its text reveals key, an error with that text and "…" in place of the key. The errors of a
// *client.Client have no key, but those of another Limiter may. err must not be nil. The new error does not wrap it.
func withoutKey(err error, key string) error {
	if !contract.TellsKey(err.Error(), key) {
		return err
	}
	return errors.New(strings.ReplaceAll(err.Error(), key, "…"))
}

// typesOf returns the types of err and of all errors that it wraps, such as "*url.Error: *net.OpError".
func typesOf(err error) string {
	var types strings.Builder
	fmt.Fprintf(&types, "%T", err)
	for err = errors.Unwrap(err); err != nil; err = errors.Unwrap(err) {
		fmt.Fprintf(&types, ": %T", err)
	}
	return types.String()
}
