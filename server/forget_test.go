package server_test

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/testwait"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server"
)

// crash ends a node at once, and waits until all others list it as a former member.
func (c *nodes) crash(name string) {
	c.t.Helper()
	m := c.by[name]
	delete(c.by, name)
	m.kill()
	for _, m := range c.by {
		testwait.Until(c.t, name+" is gone", func() bool {
			return slices.ContainsFunc(m.Cluster().Reporter().Status().Former, func(f peer.Former) bool { return f.Name == name })
		})
	}
}

// All members forget a node that is gone. It can join again, and is then missed again. Too few members still decide nothing.
func TestForget(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.min = 2
		a := c.launch("a", withAdmin)
		c.start("b")
		c.start("node-c")
		admin := adminv1.NewAdminServiceClient(dialGRPC(t, a.AdminAddr()))
		refuses := func(name string, code codes.Code, want string) {
			t.Helper()
			if _, err := admin.Forget(t.Context(), &adminv1.ForgetRequest{Name: name}); status.Code(err) != code || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v, want %v with %q", name, err, code, want)
			}
		}
		forgets := func(name string, found bool) {
			t.Helper()
			if resp, err := admin.Forget(t.Context(), &adminv1.ForgetRequest{Name: name}); err != nil || resp.GetFound() != found || len(resp.GetFailed()) > 0 {
				t.Fatalf("%s: %v, %v; want found: %v", name, resp, err, found)
			}
			for _, m := range c.by {
				if s := m.Cluster().Reporter().Status(); len(s.Former) > 0 {
					t.Errorf("%s still lists %v", s.Name, s.Former)
				}
			}
		}
		refuses("a", codes.FailedPrecondition, "a is still running")
		refuses("node-c", codes.FailedPrecondition, "node-c is still running")
		refuses("", codes.InvalidArgument, "/name: is required")
		for range 2 {
			c.crash("node-c")
			c.settle()
			refuses("Nodec", codes.NotFound, "closest match is node-c, which is no longer in the cluster")
			forgets("node-c", true)
			forgets("node-c", false)
			if _, page := a.page("/statusz"); strings.Contains(page, "not healthy") || strings.Contains(page, "node-c") {
				t.Errorf("the page of a: %s", page)
			}
			c.start("node-c")
		}
		for _, name := range []string{"b", "node-c"} {
			c.crash(name)
			forgets(name, true)
		}
		testwait.Until(t, "the node that is left refuses calls", func() bool {
			_, why := a.page("/readyz")
			return strings.Contains(why, "--min-members is 2")
		})
	})
}

// A Deployment replaces a pod under another name.
func TestAReplicaIsNotMissedOnceAnotherHasStarted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		a := c.start("a", withAdmin, func(c *server.Config) { c.Ratelimit = new(server.Ratelimit) })
		c.start("b")
		c.crash("b")
		c.start("c")
		resp, err := adminv1.NewAdminServiceClient(dialGRPC(t, a.AdminAddr())).Members(t.Context(), new(adminv1.MembersRequest))
		if err != nil || len(resp.GetFormer()) > 0 {
			t.Errorf("former members: %v, %v", resp.GetFormer(), err)
		}
	})
}
