package peer

import (
	"reflect"
	"testing"

	"github.com/overten/sluice/limiter"
)

var secondaryCalls = []Call{{Kind: Check, Key: goldenKey, Hops: 1, Tier: "item", Cost: 1, HasCost: true, Class: limiter.ClassItem}}

func TestSecondaryReachesTheHolder(t *testing.T) {
	if calls, _, err := decodeCalls(requestOf(secondaryCalls)); err != nil || !reflect.DeepEqual(calls, secondaryCalls) {
		t.Errorf("decoded %+v, %v", calls, err)
	}
}

var sponsoredCalls = []Call{
	{Kind: Check, Key: goldenKey, Hops: 1, Tier: "pro", Cost: 1, HasCost: true, Class: limiter.ClassCustomer},
	{Kind: Check, Key: goldenKey, Hops: 1, Tier: "pro", Cost: 1, HasCost: true, Class: limiter.ClassSecondary, Sponsor: 7},
	{Kind: Check, Key: goldenKey, Hops: 1, Tier: "pro", Cost: 1, HasCost: true, Class: limiter.ClassUnlisted, Sponsor: 7},
}

func TestClassAndSponsorReachTheHolder(t *testing.T) {
	if calls, _, err := decodeCalls(requestOf(sponsoredCalls)); err != nil || !reflect.DeepEqual(calls, sponsoredCalls) {
		t.Errorf("decoded %+v, %v", calls, err)
	}
	if pending := PendingCall(&sponsoredCalls[1]); pending.KeyClass() != limiter.ClassSecondary || pending.Sponsor != 7 {
		t.Errorf("the pending call is %+v", pending)
	}
}
