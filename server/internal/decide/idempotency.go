package decide

import (
	"github.com/cespare/xxhash/v2"

	"github.com/overten/sluice/limiter"
)

// maxIdempotencyKey is the length of the longest Item.IdempotencyKey, in bytes.
const maxIdempotencyKey = 128

// A fingerprint is the keyed hash of a check's idempotency key, and of everything that a repeat must
// match. It is zero for a check without an idempotency key. limiter/repeat.go explains what the key's
// leader does with it.
//
// All nodes must compute it in the same way, or retries count twice during an upgrade.
type fingerprint struct{ hi, lo uint64 }

// resolveIdempotencyKey sets the fingerprint of a check whose key, cost and meters are resolved.
func (r *resolver) resolveIdempotencyKey(it *resolved, item *Item) error {
	if n := len(item.IdempotencyKey); n > maxIdempotencyKey {
		return r.field(it.place).Named("idempotency_key").OutOfRange("has %d bytes, must have at most %d", n, maxIdempotencyKey)
	}
	it.fingerprint = fingerprintOf(it, item)
	return nil
}

// fingerprintOf needs no cryptographic hash, which is slower. Customers know neither the idempotency key
// nor the key's identity in advance, so they can't aim for a collision.
func fingerprintOf(it *resolved, item *Item) fingerprint {
	h := mix(xxhash.Sum64String(item.IdempotencyKey), uint64(it.cost))
	h = mixText(mixText(mixText(h, item.Tier), item.Scope), item.Organization)
	for i := range it.meters {
		h = mix(mixText(h, it.meters[i].Name), uint64(it.meters[i].Cost))
	}
	hi, lo := it.named.ID.Words()
	return fingerprint{mix(h, hi), mix(h, lo)}
}

// mix adds a number to the hash h. If only one of the arguments changes, so does the result.
func mix(h, n uint64) uint64 {
	h = (h ^ n) * 0x9e3779b97f4a7c15
	return h ^ h>>32
}

func mixText(h uint64, text string) uint64 {
	if text == "" {
		return mix(h, 0)
	}
	return mix(h, xxhash.Sum64String(text))
}

func (f fingerprint) isSet() bool { return f != fingerprint{} }

// plus returns a fingerprint that stands for both, or zero if either is zero.
func (f fingerprint) plus(other fingerprint) fingerprint {
	if !f.isSet() || !other.isSet() {
		return fingerprint{}
	}
	return fingerprint{f.hi + other.hi, f.lo + other.lo}
}

// boundTo returns a fingerprint that also depends on a key.
func (f fingerprint) boundTo(k limiter.Key) fingerprint {
	hi, lo := k.ID.Words()
	return f.plus(fingerprint{hi, lo})
}

// checkID returns the item's ID for the count that it takes from. A request has one for its key and
// another for its organization.
func (it *resolved) checkID() limiter.CheckID {
	f := it.fingerprint.boundTo(it.key)
	return limiter.CheckIDOf(f.hi, f.lo)
}

// bindOrganizations makes the checks of organizations depend on the API keys in the same call. Two keys
// of an organization then both count for it, even if their requests have the same idempotency key.
func bindOrganizations(all []resolved) {
	for i := range all {
		for j := range all {
			if all[i].namesOrganization() && !all[j].namesOrganization() {
				all[i].fingerprint = all[i].fingerprint.boundTo(all[j].named)
			}
		}
	}
}
