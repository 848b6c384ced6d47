package admin_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// The denials of a key are summed over all nodes.
func TestListLimited(t *testing.T) {
	one, two, three := limiter.IdentityOf(0, 1), limiter.IdentityOf(0, 2), limiter.IdentityOf(0, 3)
	r := serve(t, &fakeCluster{
		limited: map[string]peer.LimitedKeys{
			"a": {Over: 90 * time.Second, Keys: []peer.LimitedKey{
				{ID: one, Tier: "two", Count: 10, Since: time.Minute}, {ID: two, Tier: "two", Count: 8, Since: time.Hour},
			}},
			"b": {Over: 70 * time.Second, Unseen: 2, Keys: []peer.LimitedKey{
				{ID: two, Tier: "two", Count: 7, Missing: 1, Since: time.Second}, {ID: three, Tier: "one", Count: 4, Since: time.Second},
			}},
		},
		silent: map[string]error{"c": errors.New("no answer")},
	}, tiers(t))
	resp, err := r.ListLimited(t.Context(), new(adminv1.ListLimitedRequest))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, k := range resp.GetKeys() {
		got = append(got, fmt.Sprint(k.GetIdentity()[31:], k.GetTier(), k.GetDenials(), k.GetMissing(), k.GetSinceMs()))
	}
	want := []string{fmt.Sprint("2", "two", 15, 1, 3_600_000), fmt.Sprint("1", "two", 10, 2, 60_000), fmt.Sprint("3", "one", 4, 0, 1000)}
	if !slices.Equal(got, want) || resp.GetOverMs() != 90_000 || !slices.Equal(resp.GetUnanswered(), []string{"c: no answer"}) {
		t.Errorf("%q, want %q; %v", got, want, resp)
	}
	if resp, err := r.ListLimited(t.Context(), &adminv1.ListLimitedRequest{Limit: 1}); err != nil || len(resp.GetKeys()) != 1 {
		t.Errorf("%v, %v: want one key", resp, err)
	}
	if _, err := r.ListLimited(t.Context(), &adminv1.ListLimitedRequest{Limit: 101}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("101 keys: %v", err)
	}
}

// Reports of several members about the same former member are merged.
func TestFormerMembers(t *testing.T) {
	of := func(name string, former ...peer.Former) member {
		return member{peer.NodeStatus{Name: name, State: peer.Serving, View: 1, Former: former}, nil}
	}
	members := []member{
		of("a", peer.Former{Name: "x", GRPC: "x:1", Gone: time.Minute}, peer.Former{Name: "y", Gone: time.Second}),
		of("b", peer.Former{Name: "x", GRPC: "x:1", Gone: 61 * time.Second}, peer.Former{Name: "y", Gone: 2 * time.Second, Left: true}, peer.Former{Name: "a", Gone: 1}),
	}
	r := serve(t, &fakeCluster{members: func(context.Context) []member { return members }}, tiers(t))
	resp, err := r.Members(t.Context(), new(adminv1.MembersRequest))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range resp.GetFormer() {
		got = append(got, fmt.Sprint(f.GetName(), " ", f.GetGrpcAddress(), " ", f.GetGoneMs(), " ", f.GetLeft()))
	}
	if want := []string{"x x:1 61000 false", "y  2000 true"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
