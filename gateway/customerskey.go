package gateway

import (
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
)

// The form of a value doesn't always tell whether it is the request's key. Without prefixes, a user's
// session token in another header looks like a second key. A value with a comma may be one key, or two
// headers that a proxy has joined. A dot in a path may belong to the key, or begin a suffix such as .json.
// In all these cases, the key is the value that a customer has.

// customersKey returns the one value of the request that is a customer's key, even a revoked one. It
// returns "" if there is none, or if the upstream might read another customer's key. readable are the
// results of [keysource.List.Candidates].
//
// If no value is known and a lookup has failed, it returns that value, so that the client is told to retry.
func (in *request) customersKey(readable []keysource.Key) string {
	r := in.rules
	values := r.KeyFrom.Values(in.keyPlaces(), r.KeyPrefixes)
	switch {
	case len(values) == 0, len(values) > keysource.MaxCandidates, len(readable) == keysource.MaxCandidates:
		return ""
	case in.areCutsOfPathKey(values):
	case len(r.KeyPrefixes) > 0 && (len(values) > 1 || !strings.Contains(values[0], ",")): // whatever has a prefix is meant as a key
		return ""
	}
	texts := slices.Clone(values)
	for _, key := range readable {
		if key.IsID {
			return ""
		}
		if !slices.Contains(texts, key.Text) {
			texts = append(texts, key.Text)
		}
	}
	known, unverified := in.findCustomers(texts)
	if len(known) == 0 && len(unverified) > 0 {
		known = unverified[:1]
	}
	if len(known) != 1 || !slices.Contains(values, known[0]) {
		return ""
	}
	return known[0]
}

// areCutsOfPathKey reports whether the sorted values are one segment of the path, cut off at different points.
func (in *request) areCutsOfPathKey(values []string) bool {
	return len(values) > 1 && !slices.ContainsFunc(values, func(v string) bool {
		return !slices.Contains(in.pathKeys, v) || !strings.HasPrefix(values[len(values)-1], v)
	})
}

// findCustomers returns the keys that the policy or the application knows, and those whose lookup has failed.
func (in *request) findCustomers(keys []string) (known, unverified []string) {
	p := in.rules.Policy
	note := func(key string, answer lookup.Answer) {
		if !answer.Answered {
			unverified = append(unverified, key)
		} else if answer.Status != policy.Unknown {
			known = append(known, key)
		}
	}
	var awaited []string
	var lookups []*lookup.Pending
	for _, key := range keys {
		switch res, _ := p.Resolve(key, ""); {
		case res.Known:
			known = append(known, key)
		case res.LookUp:
			if answer, pending := in.gateway.lookups.Get(p, key, res.SHA256); pending == nil {
				note(key, answer)
			} else {
				awaited, lookups = append(awaited, key), append(lookups, pending)
			}
		}
	}
	in.awaitLookups(lookups...)
	for i, pending := range lookups {
		note(awaited[i], pending.Answer(p))
	}
	return known, unverified
}

// awaitLookups blocks until the lookups have ended, or the request has waited for LookupTimeout in all.
func (in *request) awaitLookups(all ...*lookup.Pending) {
	begun := time.Now()
	lookup.Wait(in.http.Context(), in.rules.LookupTimeout-in.lookupWait, all...)
	in.lookupWait += time.Since(begun)
}
