package secure

import (
	"fmt"
	"testing"
	"time"
)

func TestAScanFromManyAddressesDoesNotHideAGateway(t *testing.T) {
	var r rejectedCallers
	now := time.Unix(1_800_000_000, 0)
	for i := range 10_000 {
		if i%1000 < 2 {
			r.add("192.0.2.1", Expired, now)
		}
		r.add(fmt.Sprintf("2001:db8::%x", i), PlainText, now)
	}
	all := r.list(now)
	if want := (RejectedCaller{"192.0.2.1", Expired, 20, now, now}); len(all) != maxRejected || all[0] != want {
		t.Errorf("%d callers, the first is %+v, want %d and %+v", len(all), all[0], maxRejected, want)
	}
	if all := r.list(now.Add(rejectedFor)); len(all) > 0 {
		t.Errorf("%d callers are left after they have stopped", len(all))
	}
}
