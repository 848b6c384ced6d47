package peer

import (
	"reflect"
	"testing"
)

var secondaryCalls = []Call{{Kind: Check, Key: goldenKey, Hops: 1, Tier: "item", Cost: 1, HasCost: true, Secondary: true}}

func TestSecondaryReachesTheHolder(t *testing.T) {
	if calls, _, err := decodeCalls(requestOf(secondaryCalls)); err != nil || !reflect.DeepEqual(calls, secondaryCalls) {
		t.Errorf("decoded %+v, %v", calls, err)
	}
}
