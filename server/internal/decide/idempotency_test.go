package decide

import (
	"testing"

	"github.com/overten/sluice/limiter"
)

// During an upgrade, the tries of one check come through nodes of different releases.
func TestCheckIDsNeverChange(t *testing.T) {
	key := limiter.Key{ID: limiter.IdentityOf(1, 2)}
	it := resolved{named: key, key: key, cost: 300, meters: limiter.Meters{{Name: "tokens", Cost: 7}}}
	it.fingerprint = fingerprintOf(&it, &Item{IdempotencyKey: "a", Tier: "b", Scope: "c", Organization: "d"})
	if got := it.checkID(); got != limiter.CheckIDOf(0x5af702f3ff07ba7d, 0x805095c7a841d199) {
		t.Errorf("got %#v", got)
	}
}
