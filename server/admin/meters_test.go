package admin_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func withTokens(t *testing.T) *policy.Policy {
	t.Helper()
	p, err := policy.Parse([]byte("tiers: {std: {windows: [{limit: 5, per: 1s}], concurrent: 1, meters: {tokens: [{limit: 9000, per: 1d}]}}}\ndefault_tier: std"))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// busyCluster has one record, with more entries than Inspect returns.
type busyCluster struct {
	fakeCluster
	record limiter.Key
}

func (b *busyCluster) Inspect(_ context.Context, k limiter.Key, _ *limiter.Tier) (st peer.KeyStatus, _ error) {
	if st.Found = k == b.record; st.Found {
		st.State.History, st.Age = make([]limiter.Entry, limiter.MaxInspected), func(limiter.Instant) time.Duration { return 0 }
	}
	return st, nil
}

func (b *busyCluster) Find(_ context.Context, q peer.Query) (map[string][]peer.FoundKey, map[string]error) {
	if !strings.HasPrefix(b.record.ID.String(), q.Prefix) {
		return nil, nil
	}
	return map[string][]peer.FoundKey{"a": {{Key: b.record}}}, nil
}

func (b *busyCluster) Peek(context.Context, []limiter.KeyCheck, time.Duration) [][]limiter.WindowState {
	return [][]limiter.WindowState{{{Used: 7000}}}
}

func TestKeyWithOnlyABusyMeter(t *testing.T) {
	c := new(busyCluster)
	r := serve(t, c, withTokens(t))
	key := r.hasher.Key("k")
	c.record = key.Meter("tokens")
	for _, digits := range []int{8, 17, 32} {
		resp, err := r.Inspect(t.Context(), &adminv1.InspectRequest{Hash: key.ID.String()[:digits]})
		if err != nil || !resp.GetFound() || resp.GetIdentity() != key.ID.String() || len(resp.GetMeters()) != 1 {
			t.Fatalf("by %d digits: %v, %v", digits, resp, err)
		}
		if m := resp.GetMeters()[0]; m.GetWindows()[0].GetUsed() != 7000 || m.GetHistoryTruncated() {
			t.Errorf("%v, want the holder's sum", m)
		}
	}
}

func TestWrongResetOfAMeterResetsNothing(t *testing.T) {
	c := new(fakeCluster)
	r := serve(t, c, withTokens(t))
	for _, meter := range []string{"", "tokns"} {
		_, err := r.Reset(t.Context(), &adminv1.ResetRequest{Only: &adminv1.MeterOfKey{Key: "k", Meter: meter}})
		fails(t, err, codes.InvalidArgument, "INVALID_REQUEST", "meter")
	}
	_, err := r.Reset(t.Context(), &adminv1.ResetRequest{Key: "k", Only: &adminv1.MeterOfKey{Meter: "tokens"}})
	fails(t, err, codes.InvalidArgument, "INVALID_REQUEST", "only")
	if len(c.asked) > 0 {
		t.Errorf("%d records were reset", len(c.asked))
	}
}
