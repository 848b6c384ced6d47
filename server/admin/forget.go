package admin

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/editdistance"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// Forget makes all members forget a former one. The response names those that have not. It blocks while it asks the members. It
// fails if the name is empty, is still a member's, or is known to no member.
func (s *service) Forget(ctx context.Context, req *adminv1.ForgetRequest) (*adminv1.ForgetResponse, error) {
	name := req.GetName()
	if name == "" {
		return nil, field("name").Invalid("is required")
	}
	var awaited []string
	var asking sync.WaitGroup
	asking.Go(func() { awaited = s.missingDisks(ctx) }) // so that a silent member is waited for only once
	members, err := s.members(ctx)
	if asking.Wait(); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(members, func(m member) bool { return m.Name == name }); i >= 0 {
		return nil, stillMember(&members[i])
	}
	known, failed := s.forgetAt(ctx, members, name)
	found := slices.Contains(awaited, name) || slices.ContainsFunc(members, func(m member) bool { return m.remembers(name) })
	if !found && !known {
		return nil, unknownMember(name, members, awaited)
	}
	return &adminv1.ForgetResponse{Found: found, Failed: failed}, nil
}

// missingDisks returns the nodes whose disks the cluster is waiting for. After a restart of all nodes,
// no member lists them as former members.
func (s *service) missingDisks(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, timeoutFor(ctx))
	defer cancel()
	return s.Cluster.AwaitedDisks(ctx)
}

// forgetAt asks each of members, all at once, to forget the former member name. It reports whether any
// has ever heard of it, and returns a sentence for each that may still remember it. It blocks for memberTimeout at most.
func (s *service) forgetAt(ctx context.Context, members []member, name string) (known bool, failed []string) {
	ctx, cancel := context.WithTimeout(ctx, timeoutFor(ctx))
	defer cancel()
	knows, errs := make([]bool, len(members)), make([]error, len(members))
	var all sync.WaitGroup
	for i := range members {
		all.Go(func() { knows[i], errs[i] = s.Cluster.Forget(ctx, members[i].Name, name) })
	}
	all.Wait()
	for i, m := range members {
		if err := errs[i]; err != nil {
			why := strings.TrimPrefix(errorText(err), fmt.Sprintf("node %q: ", m.Name))
			failed = append(failed, fmt.Sprintf("%s: %s. Run the command again when this is fixed", m.Name, why))
		}
	}
	return slices.Contains(knows, true), failed
}

// remembers reports whether the member lists a former one of that name.
func (m *member) remembers(name string) bool {
	return slices.ContainsFunc(m.Former, func(f peer.Former) bool { return f.Name == name })
}

// stillMember returns the error for a node that cannot be forgotten, as it is a member.
func stillMember(m *member) error {
	why := m.Name + " is still running. Stop it first. You don't need to forget a node that shuts down cleanly"
	if m.err != nil {
		why = m.Name + " is not responding, but the cluster has not marked it as down yet. Try again in a few seconds"
	}
	return rpcerror.New(codes.FailedPrecondition, contract.Conflict, why)
}

// unknownMember returns the gRPC error NotFound for a name that no node has had. It names the nearest one, of equally near ones
// that of a former member. It does not repeat name, which may be an API key in the wrong place.
func unknownMember(name string, members []member, awaited []string) error {
	why, minDistance := "the cluster knows no node with this name", math.MaxInt
	consider := func(other, state string) {
		if d := editdistance.Between(strings.ToLower(name), strings.ToLower(other)); d < minDistance {
			why, minDistance = "the cluster knows no node with this name. The closest match is "+other+", "+state, d
		}
	}
	for _, f := range formerMembers(members) {
		consider(f.GetName(), "which is no longer in the cluster")
	}
	for _, other := range awaited {
		consider(other, "whose disk the cluster is waiting for")
	}
	for _, m := range members {
		consider(m.Name, "which is in the cluster")
	}
	return rpcerror.New(codes.NotFound, contract.NotFound, why)
}
