package health

import (
	"slices"
	"strings"
	"testing"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func member(name string, held uint32) *adminv1.Member {
	return &adminv1.Member{Name: name, State: adminv1.NodeState_NODE_STATE_SERVING, ViewId: 1 << 60, Policy: "00c0ffee11223344", Held: held}
}

// samePolicy is the remedy for different policies.
const samePolicy = ": give all the same files of --policy and --envoy-config"

func TestHealthy(t *testing.T) {
	r := Of(&adminv1.MembersResponse{Partitions: 7, Agree: true, Members: []*adminv1.Member{member("a", 3), member("b", 4)}}, 0)
	if want := "healthy: 2 members, all requests are answered; in agreement on view 10000000; 7 of 7 partitions held, 7 permitted"; !r.Healthy() || r.Headline != want {
		t.Errorf("%v, %q; want %q", r.Problems, r.Headline, want)
	}
}

// The gravest problems come first: members that do not answer, then members that do not serve, then partitions without
// a holder.
func TestProblemsAreInOrder(t *testing.T) {
	draining, silent := member("b", 2), &adminv1.Member{Name: "c", Error: "connection refused"}
	draining.State, draining.Policy, draining.Waiting = adminv1.NodeState_NODE_STATE_DRAINING, "deadbeef00000000", 1
	r := Of(&adminv1.MembersResponse{Partitions: 7, Members: []*adminv1.Member{member("a", 3), draining, silent}}, 0)
	want := []string{
		"c does not answer: connection refused", "b is draining", "members have different policies: 00c0ffee (a), deadbeef (b)" + samePolicy,
		"2 partitions are held by nobody who answered", "b is not permitted to decide for 1 of the partitions that it holds",
	}
	if r.Healthy() || !slices.Equal(r.Problems, want) || r.Held != 5 || r.Permitted != 4 {
		t.Errorf("%q, want %q; %d held, %d permitted", r.Problems, want, r.Held, r.Permitted)
	}
}

// A vanished member is a problem, unless there are still as many members as the caller expects.
func TestMembersAreExpected(t *testing.T) {
	resp := &adminv1.MembersResponse{
		Partitions: 7, Agree: true, Members: []*adminv1.Member{member("a", 3), member("b", 4)},
		Former: []*adminv1.FormerMember{{Name: "c", GoneMs: 90_000}, {Name: "d", GoneMs: 5000, Left: true}},
	}
	vanished := "c vanished 90s ago, and is not back. If it is gone for good: sluice forget c"
	for expected, want := range map[int][]string{0: {vanished}, 2: nil, 3: {"only 2 of 3 expected members are there", vanished}} {
		if r := Of(resp, expected); !slices.Equal(r.Problems, want) {
			t.Errorf("%d expected: %q, want %q", expected, r.Problems, want)
		}
	}
}

// A node that others have replaced without its knowing still holds partitions, but decides for none of them.
func TestPartitionsThatAreHeldTwice(t *testing.T) {
	stale := member("b", 4)
	resp := &adminv1.MembersResponse{Partitions: 7, Agree: true, Members: []*adminv1.Member{member("a", 7), stale}}
	for waiting, want := range map[uint32]string{
		4: "b is not permitted to decide for 4 of the partitions that it holds", 0: "4 partitions are held twice: each node allows a key there its limit",
	} {
		stale.Waiting = waiting
		if r := Of(resp, 0); !slices.Equal(r.Problems, []string{want}) {
			t.Errorf("%d of 4 wait: %q, want %q", waiting, r.Problems, want)
		}
	}
}

// What several members report alike takes one line.
func TestWhatMembersReport(t *testing.T) {
	a, b, c := member("a", 3), member("b", 4), member("c", 0)
	a.Problems, b.Problems, c.Problems = []string{"no way to d"}, []string{"its table of keys is full"}, []string{"no way to d"}
	a.Notes, b.Notes = []string{"nothing comes from d"}, []string{"nothing comes from d"}
	r := Of(&adminv1.MembersResponse{Partitions: 7, Agree: true, Members: []*adminv1.Member{a, b, c}}, 0)
	if want := []string{"a, c: no way to d", "b: its table of keys is full"}; !slices.Equal(r.Problems, want) {
		t.Errorf("%q, want %q", r.Problems, want)
	}
	if want := []string{"a, b: nothing comes from d"}; !slices.Equal(r.Notes, want) {
		t.Errorf("%q, want %q", r.Notes, want)
	}
}

// Connections in plain text between nodes with certificates are no problem, as TLS is turned on in steps: a note names the
// nodes that make them.
func TestPlainTextBetweenNodesIsNoted(t *testing.T) {
	a, b := member("a", 3), member("b", 4)
	a.PlainPeers, b.PlainPeers = []string{"b", "c"}, []string{"c"}
	r := Of(&adminv1.MembersResponse{Partitions: 7, Agree: true, Members: []*adminv1.Member{a, b}}, 0)
	if !r.Healthy() || len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "come from b, c.") {
		t.Errorf("problems %q, notes %q", r.Problems, r.Notes)
	}
}

// After a change of the policy the members have two minutes to follow: Kubernetes brings them the new file one by one.
func TestANewPolicySpreads(t *testing.T) {
	const different = "members have different policies: deadbeef (a), 00c0ffee (b)" + samePolicy
	for changed, want := range map[uint64][]string{0: {different}, 1: nil, 119_999: nil, 120_000: {different}} {
		first := member("a", 3)
		first.Policy, first.PolicyAgeMs = "deadbeef00000000", changed
		r := Of(&adminv1.MembersResponse{Partitions: 7, Members: []*adminv1.Member{first, member("b", 4)}}, 0)
		if !slices.Equal(r.Problems, want) {
			t.Errorf("%d ms after a change: %q, want %q", changed, r.Problems, want)
		}
		const headline = "healthy: 2 members, all requests are answered; a new policy is on its way: deadbeef (a), 00c0ffee (b); 7 of 7 partitions held, 7 permitted"
		if r.Healthy() && r.Headline != headline {
			t.Errorf("%q, want %q", r.Headline, headline)
		}
	}
}

// A member that refused the new policy does not follow: the report says who has which.
func TestARefusedPolicyDoesNotSpread(t *testing.T) {
	first, second := member("a", 3), member("b", 4)
	first.Policy, first.PolicyAgeMs = "deadbeef00000000", 1000
	second.Problems = []string{"it refused its policy file"}
	r := Of(&adminv1.MembersResponse{Partitions: 7, Members: []*adminv1.Member{first, second}}, 0)
	if want := []string{"b: it refused its policy file", "members have different policies: deadbeef (a), 00c0ffee (b)" + samePolicy}; !slices.Equal(r.Problems, want) {
		t.Errorf("%q, want %q", r.Problems, want)
	}
}

// An operator who is woken must see at once whether customers notice anything.
func TestHeadlineSaysWhetherRequestsAreAnswered(t *testing.T) {
	const all, some, maybe = "all requests are answered", "some requests are not answered", "some requests may not be answered"
	for name, c := range map[string]struct {
		change func(a, b *adminv1.Member)
		want   string
	}{
		"without copies": {func(a, _ *adminv1.Member) { a.Uncopied = 1 }, all},
		"draining":       {func(a, _ *adminv1.Member) { a.State = adminv1.NodeState_NODE_STATE_DRAINING }, all},
		"not held":       {func(a, _ *adminv1.Member) { a.Held-- }, some},
		"not permitted":  {func(a, _ *adminv1.Member) { a.Waiting = 1 }, some},
		"refusing":       {func(a, b *adminv1.Member) { a.State, a.Held, b.Held = adminv1.NodeState_NODE_STATE_REFUSING, 0, 7 }, some},
		"joining":        {func(a, b *adminv1.Member) { a.State, a.Held, b.Held = adminv1.NodeState_NODE_STATE_JOINING, 0, 7 }, maybe},
		"silent":         {func(a, _ *adminv1.Member) { a.Error = "no answer in time" }, maybe},
		"none permitted": {func(a, b *adminv1.Member) { a.Waiting, b.Waiting = 3, 4 }, "no requests are answered"},
	} {
		a, b := member("a", 3), member("b", 4)
		c.change(a, b)
		if r := Of(&adminv1.MembersResponse{Partitions: 7, Members: []*adminv1.Member{a, b}}, 0); !strings.HasPrefix(r.Headline, "not healthy: "+c.want+"; ") {
			t.Errorf("%s: %q, want %q", name, r.Headline, c.want)
		}
	}
}
