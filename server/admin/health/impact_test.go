package health

import (
	"strings"
	"testing"

	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// A scene is a healthy cluster of three nodes, for a test to change.
type scene struct {
	*adminv1.MembersResponse
	a, b, c  *adminv1.Member
	expected int
}

func newScene() *scene {
	s := &scene{a: member("a", 100), b: member("b", 100), c: member("c", 100)}
	s.MembersResponse = &adminv1.MembersResponse{Partitions: 300, Members: []*adminv1.Member{s.a, s.b, s.c}}
	return s
}

// lose makes the last n members vanish, and gives their partitions and these notes to a.
func (s *scene) lose(n int, notes ...diagnosis.Kind) {
	for _, m := range s.Members[3-n:] {
		s.a.Held += m.GetHeld()
		s.Former = append(s.Former, &adminv1.FormerMember{Name: m.GetName(), GoneMs: 5000})
	}
	s.Members = s.Members[:3-n]
	for _, kind := range notes {
		addNote(s.a, kind.Code(), "a note")
	}
}

// An operator who is woken must see at once whether customers notice anything.
func TestHeadlineSaysWhetherCustomersAreAffected(t *testing.T) {
	const (
		healthy = "healthy: customers are not affected. "
		no      = "not healthy, but customers are not affected: "
		maybe   = "not healthy: customers may be affected. "
		yes     = "not healthy: customers are affected. "

		joining  = adminv1.NodeState_NODE_STATE_JOINING
		refusing = adminv1.NodeState_NODE_STATE_REFUSING
		draining = adminv1.NodeState_NODE_STATE_DRAINING

		silent, split = diagnosis.SilentPeers, diagnosis.PossibleSplit
	)
	problem := func(kind diagnosis.Kind) func(*scene) {
		return func(s *scene) { addProblem(s.b, kind.Code(), "a problem", "") }
	}
	note := func(kind diagnosis.Kind) func(*scene) {
		return func(s *scene) { addNote(s.b, kind.Code(), "a note") }
	}
	slow := func(s *scene) { addProblem(s.c, "node_slow", "slow", "") }
	aside := func(s *scene) {
		addProblem(s.c, "node_set_aside", "aside", "")
		s.c.State, s.c.Held, s.c.Owned, s.a.Held, s.a.Owned = adminv1.NodeState_NODE_STATE_SET_ASIDE, 0, 0, 200, 200
	}
	loseZones := func(b, c string) func(*scene) {
		return func(s *scene) {
			s.lose(2)
			s.a.Zone, s.Former[0].Zone, s.Former[1].Zone = "x", b, c
		}
	}
	skew := func(s *scene) {
		s.a.ClockOffset, s.b.ClockOffset = new(adminv1.ClockOffset), &adminv1.ClockOffset{MinMs: 5000, MaxMs: 5001}
	}
	for name, c := range map[string]struct {
		change func(*scene)
		want   string
	}{
		"all is well":       {func(*scene) {}, healthy + "3 nodes are serving."},
		"a single new node": {func(s *scene) { s.Members, s.a.Held, s.a.Uncopied = s.Members[:1], 300, 300 }, healthy + "1 node is serving."},
		"a node left":       {func(s *scene) { s.lose(1); s.Former[0].Left = true }, healthy + "2 nodes are serving."},
		"one zone":          {func(s *scene) { s.a.Zone, s.b.Zone, s.c.Zone = "x", "x", "x" }, healthy + "3 nodes are serving."},
		"a zone is down":    {loseZones("y", "y"), no + "b and c are down."},
		"two zones down":    {loseZones("y", "z"), maybe + "b and c are down, so counts may be lost."},
		"part of one zone":  {loseZones("x", "x"), maybe + "b and c are down, so counts may be lost."},
		"clocks differ":     {skew, healthy + "3 nodes are serving."},

		"lost counts":     {note(diagnosis.CountsMissing), "healthy: the nodes work, but customers may be affected. Some counts were lost in a failure."},
		"halved limits":   {note(diagnosis.LimitsHalved), "healthy: the nodes work, but customers are affected. Some limits are halved after a failure."},
		"no seed reached": {note(diagnosis.NoSeedReached), "healthy: the nodes work, but customers may be affected. No other node in --join can be reached."},

		"a node is down with its counts": {func(s *scene) { s.lose(1, diagnosis.CountsMissing) }, maybe + "Some counts were lost in a failure."},
		"a handoff is counted twice":     {func(s *scene) { s.a.Held++ }, maybe + "Keys are moving between nodes."},
		"a handoff is not counted":       {func(s *scene) { s.a.Held-- }, maybe + "Keys are moving between nodes."},

		"a node was killed":           {func(s *scene) { s.lose(1) }, no + "c is down."},
		"silent, with --min-members":  {func(s *scene) { s.lose(1, silent) }, no + "c is down."},
		"an expected node left":       {func(s *scene) { s.lose(1); s.Former[0].Left, s.expected = true, 3 }, no + "the cluster has only 2 of 3 expected nodes."},
		"an expected node was killed": {func(s *scene) { s.lose(1); s.expected = 3 }, no + "c is down."},
		"no replicas":                 {func(s *scene) { s.a.Uncopied = 1 }, no + "some counts have no replica."},
		"draining":                    {func(s *scene) { s.a.State, s.b.State = draining, draining }, no + "a and b are shutting down."},
		"a rejected policy":           {problem(diagnosis.FileRejected), no + "b rejected a configuration file."},
		"a failing disk":              {problem(diagnosis.DiskBehind), no + "b can't write counts to disk."},
		"a closed UDP port":           {problem(diagnosis.GossipPortClosed), no + "some gossip traffic from b is blocked."},
		"a long name":                 {func(s *scene) { s.c.Name = strings.Repeat("c", 60); s.lose(1) }, no + "1 node is down."},

		"set aside":             {aside, no + "c was set aside for being slow."},
		"set aside and silent":  {func(s *scene) { aside(s); s.c.Error = "timed out" }, no + "c was set aside for being slow."},
		"being set aside":       {func(s *scene) { aside(s); s.a.Held, s.c.Held = 150, 50 }, maybe + "c is slow, and still handing over keys."},
		"silent with its keys":  {func(s *scene) { aside(s); s.a.Held, s.c.Error = 150, "timed out" }, maybe + "c is slow, and still handing over keys."},
		"another is silent":     {func(s *scene) { aside(s); s.b.Error = "timed out" }, maybe + "b is not responding."},
		"another is down":       {func(s *scene) { aside(s); s.Former = []*adminv1.FormerMember{{Name: "d"}} }, no + "d is down."},
		"another is overloaded": {func(s *scene) { aside(s); problem(diagnosis.Overloaded)(s) }, yes + "b is overloaded."},
		"slow":                  {slow, maybe + "c is much slower than the other nodes."},
		"slow and silent":       {func(s *scene) { slow(s); s.c.Error = "timed out" }, maybe + "c is much slower than the other nodes."},
		"slow without permits":  {func(s *scene) { slow(s); s.c.Waiting = 100 }, yes + "c is much slower than the other nodes."},

		"a possible split":           {func(s *scene) { s.lose(1, split) }, maybe + "c is down, or the network is split."},
		"two silent nodes":           {func(s *scene) { s.lose(2, silent) }, maybe + "b and c are down, or the network is split."},
		"two nodes were killed":      {func(s *scene) { s.lose(2) }, maybe + "b and c are down, so counts may be lost."},
		"an expected node is absent": {func(s *scene) { s.expected = 4 }, maybe + "The cluster has only 3 of 4 expected nodes."},
		"no response":                {func(s *scene) { s.c.Error = "timed out" }, maybe + "c is not responding."},
		"one node refuses":           {func(s *scene) { s.a.State, s.a.Held, s.b.Held = refusing, 0, 200 }, maybe + "a sees too few nodes to make decisions."},
		"the smaller side":           {func(s *scene) { s.lose(2, silent); s.a.State = refusing }, maybe + "a sees too few nodes to make decisions."},
		"one node joins":             {func(s *scene) { s.a.State, s.a.Held, s.b.Held = joining, 0, 200 }, maybe + "a is still joining the cluster."},
		"it has met nobody":          {func(s *scene) { s.Members, s.a.State, s.a.Held = s.Members[:1], joining, 0 }, maybe + "a is still joining the cluster."},
		"a replaced holder":          {func(s *scene) { s.a.Held, s.b.Waiting = 200, 100 }, maybe + "b can't make decisions for some keys."},
		"views differ":               {func(s *scene) { s.a.ViewId++ }, maybe + "The nodes disagree about who is in the cluster."},
		"policies differ":            {func(s *scene) { s.a.Policy = "deadbeef00000000" }, maybe + "The nodes have different policies."},
		"clocks and calendars":       {func(s *scene) { skew(s); s.a.CalendarWindows = true }, maybe + "Clocks differ, so quotas may renew early or late."},
		"unsent counts":              {func(s *scene) { s.a.Unsent = 1 }, maybe + "a has not handed over some counts yet."},
		"a full table that is open":  {problem(diagnosis.TableFull), maybe + "The key table is full on b."},
		"lost by gossip":             {problem(diagnosis.GossipLostNode), maybe + "b reports a problem (see below)."},
		"a problem of a new release": {problem(diagnosis.Unknown), maybe + "b reports a problem (see below)."},

		"partitions without a holder": {func(s *scene) { s.lose(1); s.a.Held = 100 }, yes + "Requests for about 33% of keys get no decision."},
		"one partition waits":         {func(s *scene) { s.a.Waiting = 1 }, yes + "Requests for under 1% of keys get no decision."},
		"overload delays a permit":    {func(s *scene) { s.a.Waiting = 1; addProblem(s.a, "overloaded", "a problem", "") }, yes + "a is overloaded."},
		"all partitions wait":         {func(s *scene) { s.a.Waiting, s.b.Waiting, s.c.Waiting = 100, 100, 100 }, yes + "No request gets a decision."},
		"the last node refuses":       {func(s *scene) { s.lose(2); s.a.State = refusing }, yes + "Too few nodes are up, so no request gets a decision."},
		"two holders":                 {func(s *scene) { s.a.Held, s.a.Owned = 130, 130 }, yes + "Limits are doubled for about 10% of keys."},
		"a full table that denies":    {problem(diagnosis.TableDenies), yes + "New keys are denied: the key table is full on b."},
		"overload":                    {problem(diagnosis.Overloaded), yes + "b is overloaded."},
		"failing lookups": {
			func(s *scene) {
				problem(diagnosis.LookupsFailing)(s)
				s.c.Error = "timed out"
			},
			yes + "Key lookups are failing, so new keys can't be verified.",
		},
		"no xDS rules": {
			func(s *scene) { problem(diagnosis.XDSRulesMissing)(s); s.b.Xds = new(adminv1.XdsStatus) },
			yes + "b has no xDS rules, so Envoy's calls fail.",
		},
	} {
		s := newScene()
		c.change(s)
		if got := Of(s.MembersResponse, s.expected).Headline; got != c.want || len(got) > maxHeadline {
			t.Errorf("%s:\n got %q\nwant %q", name, got, c.want)
		}
	}
}
