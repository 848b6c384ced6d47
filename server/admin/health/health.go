// Package health judges from the members' answers whether a cluster is healthy. The command line and the status page
// share its judgement.
//
// This package belongs to the implementation and may change without notice.
package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// A Report is the judgement of one answer of AdminService.Members.
type Report struct {
	Headline  string   // whether all is well and all requests are answered, in one line
	Problems  []string // the gravest first; none: the cluster is healthy. Any may appear for seconds while a node joins or leaves
	Notes     []string // what operators should know though it is no problem
	Held      uint32   // partitions held by the members that answered
	Permitted uint32   // how many of Held their holders are permitted to decide for at the moment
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
	r.Problems = slices.Concat(
		missingMembers(resp, expected), memberProblems(resp.GetMembers()), disagreements(answered),
		r.holdingProblems(resp, len(answered) < len(resp.GetMembers())), copyProblems(answered, len(resp.GetMembers()) > 1),
	)
	r.Notes = append(plainTextNotes(answered), reports(answered, (*adminv1.Member).GetNotes)...)
	r.checkClocks(answered)
	r.Headline = r.headline(resp, answered)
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
	return []string{"connections between nodes are in plain text, though there are certificates: those that come from " +
		strings.Join(slices.Compact(names), ", ") + ". Nodes with --peer-tls-mode=require would refuse them"}
}

// missingMembers returns a problem for each member that should be there and is not, and one if there are fewer than expected.
// expected is how many members there should be. With 0 each member that vanished without leaving in good order is a problem; else
// only while there are too few.
func missingMembers(resp *adminv1.MembersResponse, expected int) (problems []string) {
	members := len(resp.GetMembers())
	if members < expected {
		problems = append(problems, fmt.Sprintf("only %d of %s there", members, countAre(uint32(expected), "expected member")))
	}
	for _, f := range resp.GetFormer() {
		if !f.GetLeft() && (expected == 0 || members < expected) {
			problems = append(problems, fmt.Sprintf("%s vanished %s ago, and is not back. If it is gone for good: sluice forget %[1]s", f.GetName(), Ago(f.GetGoneMs())))
		}
	}
	return problems
}

// Ago formats a duration in milliseconds for people, rounded down to whole seconds, minutes or hours.
func Ago(ms uint64) string {
	d := time.Duration(ms) * time.Millisecond
	switch {
	case d >= 2*time.Hour:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d >= 2*time.Minute:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return fmt.Sprintf("%ds", d/time.Second)
}

// memberProblems returns the problems of single members: no answer, a state other than serving, and what a member reports
// itself.
func memberProblems(members []*adminv1.Member) (problems []string) {
	for _, m := range members {
		if m.GetError() != "" {
			problems = append(problems, fmt.Sprintf("%s does not answer: %s", m.GetName(), m.GetError()))
		}
	}
	for _, m := range members {
		if m.GetError() == "" && m.GetState() != adminv1.NodeState_NODE_STATE_SERVING {
			problem := m.GetName() + " is " + State(m)
			if m.GetState() == adminv1.NodeState_NODE_STATE_REFUSING {
				problem += ": it reaches fewer members than --min-members"
			}
			problems = append(problems, problem)
		}
	}
	return append(problems, reports(members, (*adminv1.Member).GetProblems)...)
}

// reports returns a line "a, b: text" for each different text that the function of returns for members, with the names of those
// that have it.
func reports(members []*adminv1.Member, of func(*adminv1.Member) []string) (all []string) {
	reporters := map[string][]string{} // by text
	var texts []string
	for _, m := range members {
		for _, text := range of(m) {
			if reporters[text] == nil {
				texts = append(texts, text)
			}
			reporters[text] = append(reporters[text], m.GetName())
		}
	}
	for _, text := range texts {
		all = append(all, strings.Join(reporters[text], ", ")+": "+text)
	}
	return all
}

// policyPatience is how long after a change of the policy members may have different ones. On Kubernetes a changed
// ConfigMap takes up to some 90 s to reach all nodes.
const policyPatience = 2 * time.Minute

// policySpreads reports whether a member replaced its policy so recently that the others may yet follow. It is false if a
// member reports a problem, as that may be a policy that it refused.
func policySpreads(members []*adminv1.Member) bool {
	if slices.ContainsFunc(members, func(m *adminv1.Member) bool { return len(m.GetProblems()) > 0 }) {
		return false
	}
	return slices.ContainsFunc(members, func(m *adminv1.Member) bool {
		return m.GetPolicyAgeMs() > 0 && m.GetPolicyAgeMs() < uint64(policyPatience.Milliseconds())
	})
}

// disagreements returns a problem if the members that answered have different views or policies, or if none of them has a
// view yet. Different policies are no problem for policyPatience after a change.
func disagreements(answered []*adminv1.Member) (problems []string) {
	if groups := groupByValue(answered, View); len(groups) > 1 {
		problems = append(problems, "members go by different views: "+strings.Join(groups, ", "))
	} else if len(answered) > 0 && answered[0].GetViewId() == 0 {
		problems = append(problems, "no member has a view yet")
	}
	if groups := groupByValue(answered, (*adminv1.Member).GetPolicy); len(groups) > 1 && !policySpreads(answered) {
		remedy := "give all the same files of --policy and --envoy-config"
		if slices.ContainsFunc(answered, func(m *adminv1.Member) bool { return m.GetXds() != nil }) {
			remedy = "give all the same file of --policy, and the same rules by xDS"
		}
		problems = append(problems, "members have different policies: "+strings.Join(groups, ", ")+": "+remedy)
	}
	return problems
}

// holdingProblems returns a problem if partitions have no holder, or two that may decide. A holder that others have replaced without its
// knowing is not permitted to: copyProblems names it. someSilent is true if a member did not answer, as that member may be the
// holder. r.Held and r.Permitted must be set. It returns nil if there is no problem, and does not add to r.Problems.
func (r *Report) holdingProblems(resp *adminv1.MembersResponse, someSilent bool) []string {
	all := resp.GetPartitions()
	switch {
	case r.Held < all && someSilent:
		return []string{countAre(all-r.Held, "partition") + " held by nobody who answered"}
	case r.Held < all:
		return []string{countAre(all-r.Held, "partition") + " held by nobody"}
	case r.Permitted > all:
		return []string{countAre(r.Permitted-all, "partition") + " held twice: each node allows a key there its limit"}
	}
	return nil
}

// copyProblems returns the problems of partitions whose calls have to wait, or whose counts a crash would lose. answered has the
// members that answered. Pass true for several if the cluster has more than one member, silent ones included: only then can
// copies exist.
func copyProblems(answered []*adminv1.Member, several bool) (problems []string) {
	add := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	for _, m := range answered {
		if m.GetWaiting() > 0 {
			add("%s is not permitted to decide for %d of the partitions that it holds", m.GetName(), m.GetWaiting())
		}
	}
	for _, m := range answered {
		if m.GetUncopied() > 0 && several {
			add("%s holds %s without a copy", m.GetName(), plural(m.GetUncopied(), "partition"))
		}
		if m.GetUnsent() > 0 {
			add("%s has counts of %s that nobody has taken over yet", m.GetName(), plural(m.GetUnsent(), "former holding"))
		}
	}
	return problems
}

// headline returns the judgement in one line. Up to the first semicolon it says whether requests are answered. Scripts look for a
// beginning such as "healthy: 3 members" or "not healthy:", so that stays first. r.Held, r.Permitted and r.Problems must be set.
// answered has the members of resp without an error.
func (r *Report) headline(resp *adminv1.MembersResponse, answered []*adminv1.Member) string {
	members := plural(uint32(len(resp.GetMembers())), "member")
	if len(answered) < len(resp.GetMembers()) {
		members = fmt.Sprintf("%d of %s answered", len(answered), members)
	}
	agreement := "not in agreement"
	if resp.GetAgree() && len(answered) > 0 {
		agreement = "in agreement on view " + Short(View(answered[0]))
	} else if policies := groupByValue(answered, (*adminv1.Member).GetPolicy); r.Healthy() && len(policies) > 1 {
		agreement = "a new policy is on its way: " + strings.Join(policies, ", ")
	}
	held := fmt.Sprintf("%d of %s held, %d permitted", r.Held, plural(resp.GetPartitions(), "partition"), r.Permitted)
	if r.Healthy() {
		return fmt.Sprintf("healthy: %s, %s; %s; %s", members, r.requests(resp), agreement, held)
	}
	return fmt.Sprintf("not healthy: %s; %s, %s; %s", r.requests(resp), members, agreement, held)
}

// requests returns a clause for the headline that says whether all, some or no requests are answered. All are if each partition
// has a holder that may decide, and each member takes calls. If a member did not answer or is joining, the clause says that some
// may not be. r.Permitted must be set.
func (r *Report) requests(resp *adminv1.MembersResponse) string {
	some := func(state adminv1.NodeState) bool {
		return slices.ContainsFunc(resp.GetMembers(), func(m *adminv1.Member) bool { return m.GetState() == state })
	}
	silent := slices.ContainsFunc(resp.GetMembers(), func(m *adminv1.Member) bool { return m.GetError() != "" })
	noRules := slices.ContainsFunc(resp.GetMembers(), func(m *adminv1.Member) bool { return m.GetXds() != nil && m.GetXds().GetFingerprint() == "" })
	switch {
	case !silent && r.Permitted == 0:
		return "no requests are answered"
	case !silent && r.Permitted < resp.GetPartitions(), some(adminv1.NodeState_NODE_STATE_REFUSING), noRules,
		slices.ContainsFunc(resp.GetMembers(), (*adminv1.Member).GetRejectsCalendars):
		return "some requests are not answered"
	case silent, some(adminv1.NodeState_NODE_STATE_JOINING):
		return "some requests may not be answered"
	case slices.ContainsFunc(resp.GetMembers(), (*adminv1.Member).GetLookupsFailing):
		return "new keys can't be verified, as key lookups fail"
	}
	return "all requests are answered"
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
