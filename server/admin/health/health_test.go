package health

import (
	"slices"
	"strings"
	"testing"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func member(name string, held uint32) *adminv1.Member {
	return &adminv1.Member{Name: name, State: adminv1.NodeState_NODE_STATE_SERVING, ViewId: 1 << 60, Policy: "00c0ffee11223344", Held: held, Owned: held}
}

// samePolicy is the remedy for different policies.
const samePolicy = ". Deploy the same --policy and --envoy-config files to every node"

const ofItsPartitions = " of its partitions right now, so calls for those keys wait. If this lasts, check the nodes' CPU and the network between them"

func TestHealthy(t *testing.T) {
	r := Of(&adminv1.MembersResponse{Partitions: 7, Agree: true, Members: []*adminv1.Member{member("a", 3), member("b", 4)}}, 0)
	if want := "7 of 7 partitions are available. The nodes agree on the membership and the policy."; !r.Healthy() || r.Details != want {
		t.Errorf("%v, %q; want %q", r.Problems, r.Details, want)
	}
}

// The gravest problems come first: members that do not answer, then members that do not serve, then partitions without
// a holder.
func TestProblemsAreInOrder(t *testing.T) {
	draining, silent := member("b", 2), &adminv1.Member{Name: "c", Error: "connection refused"}
	draining.State, draining.Policy, draining.Waiting = adminv1.NodeState_NODE_STATE_DRAINING, "deadbeef00000000", 1
	r := Of(&adminv1.MembersResponse{Partitions: 7, Members: []*adminv1.Member{member("a", 3), draining, silent}}, 0)
	want := []string{
		"c is not responding (connection refused). Check that the node is running and that its --peer port is reachable",
		"b is draining: it is handing its partitions to other nodes before it shuts down. Wait for it to exit",
		"the nodes have different policies: 00c0ffee (a), deadbeef (b)" + samePolicy,
		"2 partitions are not held by any responding node. Check the nodes that did not respond",
		"b can't make decisions for 1" + ofItsPartitions,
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
	vanished := "c went down 90s ago. Restart it. If the node is gone for good, run: sluice forget c"
	for expected, want := range map[int][]string{0: {vanished}, 2: nil, 3: {"the cluster has only 2 of 3 expected nodes. Start the missing nodes, or check their --join flag", vanished}} {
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
		4: "b can't make decisions for 4" + ofItsPartitions,
		0: "4 partitions are held by two nodes at once, so some keys can get twice their limit. If this lasts, check the network between the nodes",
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
	addProblem(a, "peer_unreachable", "no way to d", "")
	addProblem(b, "key_table_full", "its table of keys is full", "")
	addProblem(c, "peer_unreachable", "no way to d", "")
	addNote(a, "silent_peers", "nothing comes from d")
	addNote(b, "silent_peers", "nothing comes from d")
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
	if !r.Healthy() || len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "connections from b, c to") {
		t.Errorf("problems %q, notes %q", r.Problems, r.Notes)
	}
}

// After a change of the policy the members have two minutes to follow: Kubernetes brings them the new file one by one.
func TestANewPolicySpreads(t *testing.T) {
	const different = "the nodes have different policies: deadbeef (a), 00c0ffee (b)" + samePolicy
	for changed, want := range map[uint64][]string{0: {different}, 1: nil, 119_999: nil, 120_000: {different}} {
		first := member("a", 3)
		first.Policy, first.PolicyAgeMs = "deadbeef00000000", changed
		r := Of(&adminv1.MembersResponse{Partitions: 7, Members: []*adminv1.Member{first, member("b", 4)}}, 0)
		if !slices.Equal(r.Problems, want) {
			t.Errorf("%d ms after a change: %q, want %q", changed, r.Problems, want)
		}
		const details = "7 of 7 partitions are available. A new policy is rolling out. Policies in use: deadbeef (a), 00c0ffee (b)."
		if r.Healthy() && r.Details != details {
			t.Errorf("%q, want %q", r.Details, details)
		}
	}
}

// A member that refused the new policy does not follow: the report says who has which.
func TestARefusedPolicyDoesNotSpread(t *testing.T) {
	first, second := member("a", 3), member("b", 4)
	first.Policy, first.PolicyAgeMs = "deadbeef00000000", 1000
	addProblem(second, "file_rejected", "it refused its policy file", "")
	r := Of(&adminv1.MembersResponse{Partitions: 7, Members: []*adminv1.Member{first, second}}, 0)
	if want := []string{"b: it refused its policy file", "the nodes have different policies: deadbeef (a), 00c0ffee (b)" + samePolicy}; !slices.Equal(r.Problems, want) {
		t.Errorf("%q, want %q", r.Problems, want)
	}
}
