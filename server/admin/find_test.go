package admin_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// A reset by a hash happens only if the hash surely fits one key.
func TestResetByHashNeverGuesses(t *testing.T) {
	one := peer.FoundKey{Key: limiter.Key{Partition: 1, ID: limiter.IdentityOf(0xabcdef01_11111111, 1)}}
	two := peer.FoundKey{Key: limiter.Key{Partition: 2, ID: limiter.IdentityOf(0xabcdef01_22222222, 2)}}
	silent := map[string]error{"c": errors.New("there is no connection")}
	for _, tt := range []struct {
		hash   string
		keys   []peer.FoundKey
		silent map[string]error
		want   string // in the error; "": one is reset
	}{
		{"ABCDEF01", []peer.FoundKey{one, one}, nil, ""},
		{"abcdef01", []peer.FoundKey{one, two}, nil, "has 2 matches. Choose one by its hash or its organization:\n  hash abcdef0111111111\n  hash abcdef0122222222"},
		{"abcdef0", []peer.FoundKey{one}, nil, "must be 8 to 64 hex digits"},
		{"abcdef01", []peer.FoundKey{one}, silent, "must have 12 digits while a node is not responding\n  no response from c: there is no connection"},
		{"abcdef011111", []peer.FoundKey{one}, silent, ""},
		{"abcdef011111", nil, silent, "no identity of a key with counts\n  no response from c: there is no connection"},
	} {
		t.Run(fmt.Sprint(tt.hash, len(tt.keys), len(tt.silent)), func(t *testing.T) {
			cluster := &fakeCluster{keys: tt.keys, silent: tt.silent}
			_, err := serve(t, cluster, tiers(t)).Reset(t.Context(), &adminv1.ResetRequest{Hash: tt.hash})
			cluster.mu.Lock()
			defer cluster.mu.Unlock()
			if tt.want == "" {
				if err != nil || !slices.Equal(cluster.asked, []limiter.Key{one.Key}) {
					t.Errorf("%v, and %v were reset", err, cluster.asked)
				}
				return
			}
			fails(t, err, codes.InvalidArgument, "INVALID_REQUEST", "hash")
			if !strings.Contains(status.Convert(err).Message(), tt.want) || len(cluster.asked) > 0 {
				t.Errorf("%v, want %q; %v were reset", err, tt.want, cluster.asked)
			}
		})
	}
}

func TestOnlyOneWayToNameAKey(t *testing.T) {
	_, err := serve(t, new(fakeCluster), tiers(t)).Reset(t.Context(), &adminv1.ResetRequest{Key: "a", Name: "b"})
	fails(t, err, codes.InvalidArgument, "INVALID_REQUEST", "key")
}

// After a restart no node knows whether the policy lists the key that has an identity.
func TestNoTierIsAssumedForAnIdentity(t *testing.T) {
	cluster := &fakeCluster{
		keys: []peer.FoundKey{{Key: limiter.Key{Partition: 1, ID: limiter.IdentityOf(0xabcdef01_11111111, 1)}}},
		inspect: func(limiter.Key, *limiter.Tier) (peer.KeyStatus, error) {
			state := limiter.KeyState{History: []limiter.Entry{{Units: 3}}}
			return peer.KeyStatus{Found: true, State: state, Age: func(limiter.Instant) time.Duration { return 0 }}, nil
		},
	}
	resp, err := serve(t, cluster, tiers(t)).Inspect(t.Context(), &adminv1.InspectRequest{Hash: "abcdef01"})
	if err != nil || resp.GetTier() != "" || resp.GetTierAssumed() || len(resp.GetWindows()) > 0 || len(resp.GetHistory()) != 1 ||
		resp.GetStatus() != adminv1.KeyStatus_KEY_STATUS_UNSPECIFIED {
		t.Errorf("%v, %v", resp, err)
	}
}
