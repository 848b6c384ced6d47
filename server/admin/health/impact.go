package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// An impact says whether a problem affects customers: whether requests get no decision, are denied
// within their limit, or are allowed beyond it.
type impact int

const (
	notAffected impact = iota
	maybeAffected
	affected
)

var verdicts = [...]string{
	notAffected:   "not healthy, but customers are not affected: ",
	maybeAffected: "not healthy: customers may be affected. ",
	affected:      "not healthy: customers are affected. ",
}

// healthyVerdicts are for a cluster without problems, in which an earlier failure may still have effects.
var healthyVerdicts = [...]string{
	notAffected:   "healthy: customers are not affected. ",
	maybeAffected: "healthy: the nodes work, but customers may be affected. ",
	affected:      "healthy: the nodes work, but customers are affected. ",
}

// maxHeadline is the width of the commands' output.
const maxHeadline = 100

// A finding is a candidate for the headline.
type finding struct {
	impact impact
	text   string   // with nodes: a format with %s for their names, and [singular|plural] for a verb
	nodes  []string // nil: the text names none
}

// line returns the headline for f. It counts the nodes if their names don't fit.
func (f finding) line() string {
	if f.nodes == nil {
		return verdicts[f.impact] + f.text + "."
	}
	text := f.text
	if before, rest, ok := strings.Cut(text, "["); ok {
		verbs, after, _ := strings.Cut(rest, "]")
		verb, forMany, _ := strings.Cut(verbs, "|")
		if len(f.nodes) > 1 {
			verb = forMany
		}
		text = before + verb + after
	}
	format := verdicts[f.impact] + text + "."
	if line := fmt.Sprintf(format, joinNames(f.nodes)); len(line) <= maxHeadline {
		return line
	}
	return fmt.Sprintf(format, plural(uint32(len(f.nodes)), "node"))
}

// joinNames returns "a", "a and b" or "a, b and c".
func joinNames(names []string) string {
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return strings.Join(names, "")
}

// headline says in one line whether customers are affected, and gives the gravest reason. Scripts
// match its beginning, which is "healthy" or "not healthy". r.Problems must be set.
func (r *Report) headline(resp *adminv1.MembersResponse, answered []*adminv1.Member, expected int) string {
	if r.Healthy() {
		f := append(noteFindings(answered), finding{text: countAre(uint32(len(answered)), "node") + " serving"})[0]
		return healthyVerdicts[f.impact] + f.text + "."
	}
	findings := slices.Concat(slowFindings(resp), decisionFindings(resp, answered), missingFindings(resp, answered, expected),
		asideFindings(resp), nodeFindings(answered), noteFindings(answered))
	if len(findings) == 0 {
		return finding{impact: maybeAffected, text: "See the problems below"}.line()
	}
	return slices.MaxFunc(findings, func(a, b finding) int { return int(a.impact - b.impact) }).line() // the first of equals
}

// findings collects candidates for the headline, the most telling first.
type findings []finding

func (all *findings) add(i impact, text string) { *all = append(*all, finding{impact: i, text: text}) }

// about adds a finding about the members that satisfy pred, if there are any.
func (all *findings) about(members []*adminv1.Member, pred func(*adminv1.Member) bool, i impact, text string) {
	var names []string
	for _, m := range members {
		if pred(m) {
			names = append(names, m.GetName())
		}
	}
	if names != nil {
		*all = append(*all, finding{i, text, names})
	}
}

func inState(state adminv1.NodeState) func(*adminv1.Member) bool {
	return func(m *adminv1.Member) bool { return m.GetState() == state }
}

func hasKind(kinds ...diagnosis.Kind) func(diagnosis.Message) bool {
	return func(m diagnosis.Message) bool { return slices.Contains(kinds, m.Kind()) }
}

func hasProblem(kind diagnosis.Kind) func(*adminv1.Member) bool {
	return func(m *adminv1.Member) bool {
		return slices.ContainsFunc(ProblemsOf(m), hasKind(kind))
	}
}

func anyNote(members []*adminv1.Member, kinds ...diagnosis.Kind) bool {
	return slices.ContainsFunc(members, func(m *adminv1.Member) bool {
		return slices.ContainsFunc(notesOf(m), hasKind(kinds...))
	})
}

// noteImpacts says what notes mean for customers, the gravest first.
var noteImpacts = []struct {
	kind   diagnosis.Kind
	impact impact
	text   string
}{
	{diagnosis.LimitsHalved, affected, "Some limits are halved after a failure"},
	{diagnosis.SecretChanged, maybeAffected, "A new cluster secret has reset the counts"},
	{diagnosis.CountsMissing, maybeAffected, "Some counts were lost in a failure"},
	{diagnosis.CountsIncomplete, maybeAffected, "Some counts may be incomplete"},
	{diagnosis.PossibleSplit, maybeAffected, "The network may be split"},
	{diagnosis.NoSeedReached, maybeAffected, "No other node in --join can be reached"},
	{diagnosis.InternalError, maybeAffected, "Some calls fail with an internal error"},
	{diagnosis.AcceptFailing, maybeAffected, "A port can't accept connections"},
	{diagnosis.CallsFailing, maybeAffected, "Some calls don't match the policy"},
	{diagnosis.UsageUncounted, maybeAffected, "Some usage is not being counted"},
	{diagnosis.InvalidEntry, maybeAffected, "The application returns invalid entries"}, // the key keeps an outdated entry, or can't be verified
	{diagnosis.PartlyUsableEntry, maybeAffected, "Some key entries apply only in part"},
	{diagnosis.TierRemoved, maybeAffected, "A removed tier lasts only until a restart"},
	{diagnosis.CallersLockedOut, maybeAffected, "A caller keeps being rejected"},
}

// noteFindings returns the findings about notes, the gravest first. Notes don't make a cluster unhealthy.
func noteFindings(answered []*adminv1.Member) (all findings) {
	for _, note := range noteImpacts {
		if anyNote(answered, note.kind) {
			all.add(note.impact, note.text)
		}
	}
	if slices.ContainsFunc(answered, hasUnclassifiedNote) {
		all.add(maybeAffected, "See the notes below")
	}
	return all
}

// isRebalancing reports whether partitions are moving although no node has failed.
func isRebalancing(resp *adminv1.MembersResponse, answered []*adminv1.Member) bool {
	failed := len(answered) < len(resp.GetMembers()) ||
		slices.ContainsFunc(resp.GetFormer(), func(f *adminv1.FormerMember) bool { return !f.GetLeft() })
	return !failed && slices.ContainsFunc(answered, func(m *adminv1.Member) bool { return m.GetHeld() != m.GetOwned() })
}

// decisionFindings returns the findings about keys that have no deciding node, or two.
func decisionFindings(resp *adminv1.MembersResponse, answered []*adminv1.Member) (all findings) {
	joining, refusing := inState(adminv1.NodeState_NODE_STATE_JOINING), inState(adminv1.NodeState_NODE_STATE_REFUSING)
	var permitted uint32
	someDecide := false
	for _, m := range answered {
		if !joining(m) && !refusing(m) {
			someDecide = true
			permitted += m.GetHeld() - min(m.GetHeld(), m.GetWaiting())
		}
	}
	partitions := resp.GetPartitions()
	switch {
	case someDecide && permitted > 0 && permitted != partitions && isRebalancing(resp, answered):
		// The nodes respond at different moments, so a partition that moves is counted twice or not at all.
		all.add(maybeAffected, "Keys are moving between nodes")
	case permitted > partitions:
		all.add(affected, "Limits are doubled for "+shareOfKeys(permitted-partitions, partitions))
	case len(answered) < len(resp.GetMembers()): // the silent member may decide for the rest
	case someDecide && permitted == 0:
		all.add(affected, "No request gets a decision")
	case someDecide && permitted > partitions*9/10 && slices.ContainsFunc(answered, hasProblem(diagnosis.Overloaded)):
		// An overloaded node renews a few permits late, and the overload affects many more keys.
	case someDecide && permitted < partitions && slices.ContainsFunc(answered, isSlowAndServing):
		all.about(answered, isSlowAndServing, affected, slowHeadline) // its permits come and go
	case someDecide && permitted < partitions:
		all.add(affected, "Requests for "+shareOfKeys(partitions-permitted, partitions)+" get no decision")
	case someDecide, slices.ContainsFunc(answered, joining):
	case !anyNote(answered, diagnosis.SilentPeers, diagnosis.PossibleSplit, diagnosis.NoSeedReached):
		// With such a note, a majority that these nodes can't see may be serving.
		all.add(affected, "Too few nodes are up, so no request gets a decision")
	}
	all.about(resp.GetMembers(), isUnexpectedlySilent, maybeAffected, "%s [is|are] not responding")
	all.about(answered, refusing, maybeAffected, "%s [sees|see] too few nodes to make decisions")
	all.about(answered, joining, maybeAffected, "%s [is|are] still joining the cluster")
	return all
}

// shareOfKeys returns the share of keys that n of all partitions have, as "about 33% of keys".
func shareOfKeys(n, all uint32) string {
	switch percent := 100 * float64(n) / float64(all); {
	case n >= all:
		return "all keys"
	case percent < 1:
		return "under 1% of keys"
	case percent > 99:
		return "over 99% of keys"
	default:
		return fmt.Sprintf("about %.0f%% of keys", percent)
	}
}

// missingFindings returns the findings about nodes that should be members and are not.
func missingFindings(resp *adminv1.MembersResponse, answered []*adminv1.Member, expected int) (all findings) {
	var down []string
	for _, f := range awaited(resp, expected) {
		down = append(down, f.GetName())
	}
	switch {
	case down == nil:
	case anyNote(answered, diagnosis.PossibleSplit), len(down) > 1 && anyNote(answered, diagnosis.SilentPeers):
		// --min-members stops a single node that is cut off, but perhaps not several.
		all = append(all, finding{maybeAffected, "%s [is|are] down, or the network is split", down})
	case len(down) > 1 && !downInOneZone(awaited(resp, expected), resp.GetMembers()): // a partition has only one replica
		all = append(all, finding{maybeAffected, "%s are down, so counts may be lost", down})
	default:
		all = append(all, finding{notAffected, "%s [is|are] down", down})
	}
	known := len(resp.GetMembers()) + len(down)
	for _, f := range resp.GetFormer() {
		if f.GetLeft() {
			known++
		}
	}
	if members := len(resp.GetMembers()); members < expected {
		if known < expected { // a node that nobody has met may count by itself
			all.add(maybeAffected, fmt.Sprintf("The cluster has only %d of %d expected nodes", members, expected))
		} else {
			all.add(notAffected, fmt.Sprintf("the cluster has only %d of %d expected nodes", members, expected))
		}
	}
	return all
}

// nodeFindings returns the findings about what the responding members report.
func nodeFindings(answered []*adminv1.Member) (all findings) {
	noRules := func(m *adminv1.Member) bool { return m.GetXds() != nil && m.GetXds().GetFingerprint() == "" }
	all.about(answered, noRules, affected, "%s [has|have] no xDS rules, so Envoy's calls fail")
	all.about(answered, hasProblem(diagnosis.TableDenies), affected, "New keys are denied: the key table is full on %s")
	all.about(answered, hasProblem(diagnosis.NoRoomForItems), affected, "A customer has no room for new items on %s")
	all.about(answered, hasProblem(diagnosis.LeaseMemoryFull), affected, "New runs are denied: the memory for leases is full on %s")
	all.about(answered, hasProblem(diagnosis.Overloaded), affected, "%s [is|are] overloaded")
	all = slices.Concat(all, lookupFindings(answered), credentialFindings(answered))

	all.about(answered, hasProblem(diagnosis.RestoreFailed), maybeAffected, "Usage may be wrong: %s [lacks|lack] some stored counts")
	if slices.ContainsFunc(answered, hasProblem(diagnosis.DefaultTierMissing)) {
		all.add(maybeAffected, "Add default_tier to the policy before a node restarts")
	}
	all.about(answered, hasProblem(diagnosis.TableFull), maybeAffected, "The key table is full on %s")
	all.about(answered, hasProblem(diagnosis.NoRoomForUnlistedKeys), maybeAffected, "Unlisted keys have no room on %s")
	all.about(answered, func(m *adminv1.Member) bool { return m.GetWaiting() > 0 }, maybeAffected, "%s can't make decisions for some keys")
	if viewsDiffer(answered) {
		all.add(maybeAffected, "The nodes disagree about who is in the cluster")
	}
	if policiesDiffer(answered) {
		all.add(maybeAffected, "The nodes have different policies")
	}
	if clockDifference(answered) != "" && slices.ContainsFunc(answered, (*adminv1.Member).GetCalendarWindows) {
		all.add(maybeAffected, "Clocks differ, so quotas may renew early or late")
	}
	all.about(answered, func(m *adminv1.Member) bool { return m.GetUnsent() > 0 }, maybeAffected, "%s [has|have] not handed over some counts yet")
	all.about(answered, hasUnclassifiedProblem, maybeAffected, "%s [reports|report] a problem (see below)")
	if hasUnclassifiedGatewayProblem(answered) {
		all.add(maybeAffected, "A gateway reports a problem (see below)")
	}

	all.about(answered, inState(adminv1.NodeState_NODE_STATE_DRAINING), notAffected, "%s [is|are] shutting down")
	all.about(answered, hasProblem(diagnosis.FileRejected), notAffected, "%s rejected a configuration file")
	all.about(answered, hasProblem(diagnosis.DiskBehind), notAffected, "%s can't write counts to disk")
	all.about(answered, hasProblem(diagnosis.GossipPortClosed), notAffected, "some gossip traffic from %s is blocked")
	all.about(answered, hasProblem(diagnosis.NoRoomForVisitors), notAffected, "new addresses and unknown keys have no room on %s")
	if slices.ContainsFunc(answered, func(m *adminv1.Member) bool { return m.GetUncopied() > 0 }) {
		all.add(notAffected, "some counts have no replica")
	}
	return all
}

// hasUnclassifiedProblem reports whether m has a problem that is not known to be harmless. Examples
// are outdated xDS rules, an unreachable peer and any code of a later release.
func hasUnclassifiedProblem(m *adminv1.Member) bool {
	harmless := hasKind(diagnosis.FileRejected, diagnosis.DiskBehind, diagnosis.GossipPortClosed, diagnosis.NodeSetAside,
		diagnosis.CredentialsRejected, diagnosis.NoRoomForVisitors)
	return len(slices.DeleteFunc(ProblemsOf(m), harmless)) > 0
}

// hasUnclassifiedNote reports whether m has a note that is not known to be harmless.
func hasUnclassifiedNote(m *adminv1.Member) bool {
	harmless := hasKind(diagnosis.SilentPeers, diagnosis.DiskDamaged, diagnosis.NoDataDir,
		diagnosis.PlainText, diagnosis.CountsAlone, diagnosis.LookupCacheFull,
		diagnosis.ReplicasInOneZone, diagnosis.ZoneHasQuorum,
		diagnosis.CertificateExpiring, diagnosis.CallersRejected,
		diagnosis.ConfigWarning, diagnosis.OrganizationUncounted, diagnosis.CallerMistake, diagnosis.NodeRejected, diagnosis.OldReleaseAdmitted,
		diagnosis.NodePaused, diagnosis.TracesDropped, diagnosis.LogDropped,
		diagnosis.CountsRecovering, diagnosis.CountsDegraded)
	return len(slices.DeleteFunc(notesOf(m), harmless)) > 0
}
