package peer

import (
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

func TestEveryOperationSurvivesTheWire(t *testing.T) {
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "free", Windows: []limiter.Window{{Limit: 1, Per: time.Second}}})
	if err != nil {
		t.Fatal(err)
	}
	check := &Call{Kind: Check, Key: goldenKey, Tier: "free", Cost: 1, Meters: limiter.Meters{{Name: "tokens", Cost: 5}}}
	reservation := &Call{Kind: Acquire, Key: goldenKey, Tier: "free", RunID: "job", NoSlot: true, TTL: time.Second}
	lease := limiter.LeaseRef{Key: goldenKey, Tier: 7}
	for i, c := range []struct {
		call *Call
		want Operation
	}{
		{check, OpCheck},
		{ClaimReportCall(goldenKey, tier), OpClaimReport},
		{PendingCall(check), OpPendingCheck},
		{reservation, OpAcquire},
		{PendingCall(reservation), OpAcquire},
		{&Call{Kind: Renew, Ref: lease, TTL: time.Second}, OpRenew},
		{&Call{Kind: Release, Ref: lease}, OpRelease},
		{CancelCall(PendingCall(check)), OpCancel},
		{CancelCall(PendingCall(reservation)), OpCancel},
		{RefundCall(goldenKey, 3, time.Minute), OpRefund},
	} {
		received, err := decodeRequest(appendCall(appendStamp(nil, 1), 1, c.call, time.Second))
		if err != nil {
			t.Fatal(err)
		}
		if sent, got := c.call.Operation(), received.calls[0].Operation(); sent != c.want || got != c.want {
			t.Errorf("call %d is operation %d when sent and %d when received, want %d", i, sent, got, c.want)
		}
	}
}
