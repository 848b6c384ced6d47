package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func TestANodeThatIsJoiningBlamesNobody(t *testing.T) {
	for name, change := range map[string]func(*scene){
		"it has met nobody": func(s *scene) {
			s.Members, s.a.State, s.a.ViewId = s.Members[:1], adminv1.NodeState_NODE_STATE_JOINING, 0
		},
		"it has no connections yet": func(s *scene) { s.b.Error, s.c.Error = "no connection", "no connection" },
		"the others respond":        func(*scene) {},
	} {
		s := newScene()
		s.AnsweredBy, s.a.Held = "a", 0
		addProblem(s.a, "node_joining", "partitions are not assigned yet", "")
		change(s)
		r := Of(s.MembersResponse, 3)
		isOther := func(m diagnosis.Message) bool { return m.Kind() != diagnosis.NodeJoining }
		if r.Healthy() || r.Headline != "not healthy: a is still joining the cluster." ||
			slices.ContainsFunc(r.ProblemDetails, isOther) || strings.Contains(r.Details, "available") {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

func TestOnlyAHandoverExcusesPartitionsWithoutALeader(t *testing.T) {
	for uptime, want := range map[uint64]diagnosis.Kind{1000: diagnosis.PartitionsMoving, 60_000: diagnosis.PartitionsNotHeld} {
		s := newScene()
		s.a.UptimeMs, s.b.UptimeMs, s.c.UptimeMs = uptime, 1e6, 1e6
		s.a.Held -= 10
		if problems := Of(s.MembersResponse, 3).ProblemDetails; len(problems) != 1 || problems[0].Kind() != want {
			t.Errorf("after %d ms: %v", uptime, problems)
		}
	}
}
