package gateway

import (
	"strconv"
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
)

func TestFloodOfAddressesLiftsNoLimitAndShutsNobodyOut(t *testing.T) {
	tier, err := policy.ParseCallLimits("=2/1m")
	if err != nil {
		t.Fatal(err)
	}
	c, err := newAddressCounter(tier)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	for i := range countedAddresses {
		c.check(strconv.Itoa(i), now)
	}
	for i, want := range []bool{true, true, false} {
		if d := c.check("newcomer", now); d.Allowed != want {
			t.Errorf("request %d: %+v", i+1, d)
		}
	}
}
