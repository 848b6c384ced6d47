// Package health decides from every node's status whether a cluster is healthy, and puts the result
// into words. The commands and the status page both use it.
package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// A Report is the judgement of one answer of AdminService.Members.
type Report struct {
	Headline  string   // whether the cluster is healthy and customers are affected, in one line
	Details   string   // how many partitions are available, and whether the nodes agree
	Problems  []string // the gravest first; none: the cluster is healthy. Any may appear for seconds while a node joins or leaves
	Notes     []string // what operators should know though it is no problem
	Held      uint32   // partitions held by the members that answered
	Permitted uint32   // how many of Held their holders are permitted to decide for at the moment

	ProblemDetails, NoteDetails []diagnosis.Message // Problems and Notes with their codes

	// Joining says that the responding node is still joining. A member that didn't respond to it may be healthy.
	Joining bool
}

// Healthy reports whether there are no problems.
func (r *Report) Healthy() bool { return len(r.Problems) == 0 }

// Of returns the report of resp. expected is how many members there should be; with 0 these are all that were members
// lately and did not leave in good order.
func Of(resp *adminv1.MembersResponse, expected int) Report {
	answered := slices.DeleteFunc(slices.Clone(resp.GetMembers()), func(m *adminv1.Member) bool { return m.GetError() != "" })
	var r Report
	for _, m := range answered {
		r.Held += m.GetHeld()
		r.Permitted += m.GetHeld() - min(m.GetHeld(), m.GetWaiting())
	}
	if responder := joiningResponder(resp); responder != nil {
		r.describeJoining(responder, answered)
		return r
	}
	r.ProblemDetails = slices.Concat(
		missingMembers(resp, expected), memberProblems(resp.GetMembers()), disagreements(answered),
		r.holdingProblems(resp, answered), copyProblems(answered, len(resp.GetMembers()) > 1),
	)
	r.NoteDetails = append(diagnosis.PlainText.Messages(plainTextNotes(answered)), reports(answered, notesOf)...)
	r.NoteDetails = slices.Concat(r.NoteDetails, zoneNotes(resp.GetMembers()))
	r.checkClocks(answered)
	r.Problems, r.Notes = diagnosis.Texts(r.ProblemDetails), diagnosis.Texts(r.NoteDetails)
	r.Headline, r.Details = r.headline(resp, answered, expected), r.details(resp, answered)
	return r
}

// plainTextNotes returns a note with the nodes that dial others in plain text although these have certificates, none if there
// are no such nodes. answered has the members that answered.
func plainTextNotes(answered []*adminv1.Member) []string {
	var names []string
	for _, m := range answered {
		names = append(names, m.GetPlainPeers()...)
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return []string{"connections from " + strings.Join(slices.Compact(names), ", ") + " to other nodes use plain text, although certificates are configured. " +
		"Nodes with --peer-tls-mode=require would reject these connections"}
}

// awaited returns the former members that are expected back: those that did not leave in good order. If expected is
// above 0, they are awaited only while there are fewer members than that.
func awaited(resp *adminv1.MembersResponse, expected int) []*adminv1.FormerMember {
	if expected > 0 && len(resp.GetMembers()) >= expected {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(resp.GetFormer()), (*adminv1.FormerMember).GetLeft)
}

// missingMembers returns a problem for each awaited member, and one if there are fewer members than expected.
func missingMembers(resp *adminv1.MembersResponse, expected int) (problems messages) {
	if members := len(resp.GetMembers()); members < expected {
		problems.add(diagnosis.TooFewNodes, "the cluster has only %d of %d expected nodes. Start the missing nodes, or check their --join flag", members, expected)
	}
	for _, f := range awaited(resp, expected) {
		problems.add(diagnosis.NodeDown, "%s went down %s ago. Restart it. If the node is gone for good, run: sluice forget %[1]s", f.GetName(), Ago(f.GetGoneMs()))
	}
	return problems
}

// stateAdvice continues "NAME is STATE".
var stateAdvice = map[adminv1.NodeState]string{
	adminv1.NodeState_NODE_STATE_JOINING:  " the cluster and makes no decisions yet. Wait for it to become ready",
	adminv1.NodeState_NODE_STATE_REFUSING: " calls because it sees fewer nodes than --min-members. Start the missing nodes, or fix the network between the nodes",
	adminv1.NodeState_NODE_STATE_DRAINING: ": it is handing its partitions to other nodes before it shuts down. Wait for it to exit",
}

var stateKinds = map[adminv1.NodeState]diagnosis.Kind{
	adminv1.NodeState_NODE_STATE_JOINING:  diagnosis.NodeJoining,
	adminv1.NodeState_NODE_STATE_REFUSING: diagnosis.NodeRefusing,
	adminv1.NodeState_NODE_STATE_DRAINING: diagnosis.NodeDraining,
}

// memberProblems returns the problems of single members: no answer, a state other than serving, and what a member reports
// itself. A member that is set aside explains that state itself.
func memberProblems(members []*adminv1.Member) (problems messages) {
	for _, m := range members {
		if m.GetError() != "" {
			problems.add(diagnosis.NodeNotResponding, "%s is not responding (%s). Check that the node is running and that its --peer port is reachable",
				m.GetName(), m.GetError())
		}
	}
	for _, m := range members {
		if m.GetError() == "" && m.GetState() != adminv1.NodeState_NODE_STATE_SERVING && !isSetAside(m) {
			problems.add(stateKinds[m.GetState()], "%s is %s%s", m.GetName(), StateInWords(m), stateAdvice[m.GetState()])
		}
	}
	return slices.Concat(problems, reports(members, ProblemsOf), gatewayProblems(members))
}

// policyPatience is how long after a change of the policy members may have different ones. On Kubernetes a changed
// ConfigMap takes up to some 90 s to reach all nodes.
const policyPatience = 2 * time.Minute

// policySpreads reports whether a member replaced its policy so recently that the others may yet follow. It is false if a
// member reports a problem, as that may be a policy that it refused.
func policySpreads(members []*adminv1.Member) bool {
	if slices.ContainsFunc(members, func(m *adminv1.Member) bool { return len(ProblemsOf(m)) > 0 }) {
		return false
	}
	return slices.ContainsFunc(members, func(m *adminv1.Member) bool {
		return m.GetPolicyAgeMs() > 0 && m.GetPolicyAgeMs() < uint64(policyPatience.Milliseconds())
	})
}

func viewsDiffer(answered []*adminv1.Member) bool { return len(groupByValue(answered, View)) > 1 }

func policiesDiffer(answered []*adminv1.Member) bool {
	return len(groupByValue(answered, (*adminv1.Member).GetPolicy)) > 1 && !policySpreads(answered)
}

// disagreements returns a problem if the members that answered have different views or policies, or if none of them has a
// view yet. Different policies are no problem for policyPatience after a change.
func disagreements(answered []*adminv1.Member) (problems messages) {
	if viewsDiffer(answered) {
		problems.add(diagnosis.ViewsDiffer, "the nodes disagree about who is in the cluster. Their views are %s. "+
			"If this lasts, check the network between the nodes", strings.Join(groupByValue(answered, View), ", "))
	} else if len(answered) > 0 && answered[0].GetViewId() == 0 {
		problems.add(diagnosis.NodeJoining, "no node has joined the cluster yet. If this lasts, check --join")
	}
	if policiesDiffer(answered) {
		remedy := "Deploy the same --policy and --envoy-config files to every node"
		if slices.ContainsFunc(answered, func(m *adminv1.Member) bool { return m.GetXds() != nil }) {
			remedy = "Give every node the same --policy file and the same xDS rules"
		}
		problems.add(diagnosis.PoliciesDiffer, "the nodes have different policies: %s. %s",
			strings.Join(groupByValue(answered, (*adminv1.Member).GetPolicy), ", "), remedy)
	}
	return problems
}

// holdingProblems returns a problem if partitions have no holder, or two that may decide. A holder that others have replaced without its
// knowing is not permitted to: copyProblems names it. A member that did not answer may be the
// holder. r.Held and r.Permitted must be set. It returns nil if there is no problem, and does not add to r.Problems.
func (r *Report) holdingProblems(resp *adminv1.MembersResponse, answered []*adminv1.Member) (problems messages) {
	switch all := resp.GetPartitions(); {
	case (r.Held < all || r.Permitted > all) && r.Permitted > 0 && isHandingOver(resp, answered):
		// The nodes respond at different moments, so a partition that moves is counted twice or not at all.
		problems.add(diagnosis.PartitionsMoving, "partitions are moving between nodes. "+
			"If this lasts more than 10 seconds, check the network between the nodes")
	case r.Held < all && len(answered) < len(resp.GetMembers()):
		problems.add(diagnosis.PartitionsNotHeld, "%s not held by any responding node. Check the nodes that did not respond",
			countAre(all-r.Held, "partition"))
	case r.Held < all:
		problems.add(diagnosis.PartitionsNotHeld, "%s not held by any node, so some requests get no decision. "+
			"If this lasts more than 10 seconds, check the network between the nodes", countAre(all-r.Held, "partition"))
	case r.Permitted > all:
		problems.add(diagnosis.PartitionsHeldTwice, "%s held by two nodes at once, so some keys can get twice their limit. "+
			"If this lasts, check the network between the nodes", countAre(r.Permitted-all, "partition"))
	}
	return problems
}

// copyProblems returns the problems of partitions whose calls have to wait, or whose counts a crash would lose. answered has the
// members that answered. Pass true for several if the cluster has more than one member, silent ones included: only then can
// copies exist.
func copyProblems(answered []*adminv1.Member, several bool) (problems messages) {
	for _, m := range answered {
		if m.GetWaiting() > 0 {
			problems.add(diagnosis.PartitionsWaiting, "%s can't make decisions for %d of its partitions right now, so calls for those keys wait. "+
				"If this lasts, check the nodes' CPU and the network between them", m.GetName(), m.GetWaiting())
		}
	}
	for _, m := range answered {
		if m.GetUncopied() > 0 && several {
			problems.add(diagnosis.NoReplica, "%s holds %s without a replica, so a crash of this node would lose counts. "+
				"If this lasts, check the other nodes", m.GetName(), plural(m.GetUncopied(), "partition"))
		}
		if m.GetUnsent() > 0 {
			problems.add(diagnosis.CountsUnsent, "%s has not yet handed over the counts of %s that it used to hold. "+
				"If this lasts, start any missing nodes", m.GetName(), plural(m.GetUnsent(), "partition"))
		}
	}
	return problems
}

// details returns the figures behind the headline. r.Held, r.Permitted and r.Problems must be set.
func (r *Report) details(resp *adminv1.MembersResponse, answered []*adminv1.Member) string {
	text := fmt.Sprintf("%d of %s are available.", min(r.Permitted, resp.GetPartitions()), plural(resp.GetPartitions(), "partition"))
	if members := len(resp.GetMembers()); len(answered) < members {
		return fmt.Sprintf("%d of %d nodes responded. On the responding nodes, %s", len(answered), members, text)
	}
	switch policies := groupByValue(answered, (*adminv1.Member).GetPolicy); {
	case resp.GetAgree() && len(answered) > 1:
		text += " The nodes agree on the membership and the policy."
	case r.Healthy() && len(policies) > 1:
		text += " A new policy is rolling out. Policies in use: " + strings.Join(policies, ", ") + "."
	}
	return text
}

// groupByValue groups members by the value that of returns for them, such as their view: "8f21c0de (a, b)". Groups are in
// the order of their first members.
func groupByValue(members []*adminv1.Member, of func(*adminv1.Member) string) []string {
	names := map[string][]string{}
	var order []string
	for _, m := range members {
		v := of(m)
		if names[v] == nil {
			order = append(order, v)
		}
		names[v] = append(names[v], m.GetName())
	}
	var out []string
	for _, v := range order {
		out = append(out, fmt.Sprintf("%s (%s)", Short(v), strings.Join(names[v], ", ")))
	}
	return out
}

// State returns a member's state as one lower-case word, "" if the member did not answer.
func State(m *adminv1.Member) string {
	if m.GetState() == adminv1.NodeState_NODE_STATE_UNSPECIFIED {
		return ""
	}
	return strings.ToLower(strings.TrimPrefix(m.GetState().String(), "NODE_STATE_"))
}

// StateInWords is State for people, such as "set aside" for set_aside.
func StateInWords(m *adminv1.Member) string { return strings.ReplaceAll(State(m), "_", " ") }

// View returns the fingerprint of a member's view: 16 hex digits, "" if the member has none.
func View(m *adminv1.Member) string {
	if m.GetViewId() == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", m.GetViewId())
}

// Short returns the first 8 digits of a fingerprint, enough for people to compare. It returns "none" for an empty one.
func Short(fingerprint string) string {
	if fingerprint == "" {
		return "none"
	}
	return fingerprint[:min(8, len(fingerprint))]
}

func plural(n uint32, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

func countAre(n uint32, what string) string {
	if n == 1 {
		return "1 " + what + " is"
	}
	return plural(n, what) + " are"
}
