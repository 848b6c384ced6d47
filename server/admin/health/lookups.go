package health

import (
	"fmt"
	"slices"

	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// lookupImpacts says what each problem of key lookups means for customers, the gravest first. The
// default tier counts as affected, because paying customers lose their limits and revoked keys get in.
var lookupImpacts = []struct {
	kind      diagnosis.Kind
	impact    impact
	atNodes   string
	atGateway string // a format with %s for the gateways
}{
	{diagnosis.LookupsFailing, affected, "Key lookups are failing, so new keys can't be verified",
		"New keys get 503: lookups fail at %s"},
	{diagnosis.KeysUnverified, affected, "Some keys can't be verified, so their requests are denied",
		"Unverified keys get 503 at %s"},
	{diagnosis.LookupsFailingOpen, affected, "Key lookups are failing, so new keys get the default tier",
		"New keys get the default tier at %s"},
	{diagnosis.KeysUnverifiedOpen, affected, "Some keys can't be verified, so they get the default tier",
		"Unverified keys get the default tier at %s"},
	{diagnosis.RefreshesLate, maybeAffected, "Lookups are behind, so upgrades and revocations are late",
		"Key changes are late at %s"},
	{diagnosis.FeedStopped, maybeAffected, "The feed is behind, so upgrades and revocations are late",
		"The change feed is behind at %s"},
	{diagnosis.RemovedTierInUse, maybeAffected, "A restart would lock out the customers of a removed tier",
		"A removed tier is in use at %s"},
}

// lookupFindings returns the findings about the key lookups of nodes and gateways.
func lookupFindings(answered []*adminv1.Member) (all findings) {
	for _, l := range lookupImpacts {
		if slices.ContainsFunc(answered, hasProblem(l.kind)) {
			all.add(l.impact, l.atNodes)
		}
		if gateways := gatewaysWith(answered, l.kind); gateways != nil {
			all = append(all, gatewayFinding(l.impact, l.atGateway, gateways))
		}
	}
	return all
}

// gatewaysWith returns the names of the gateways that have reported a problem of this kind.
func gatewaysWith(answered []*adminv1.Member, kind diagnosis.Kind) (gateways []string) {
	for _, problem := range gatewayProblems(answered) {
		if problem.Kind() == kind {
			gateways = append(gateways, problem.Gateway)
		}
	}
	return gateways
}

// gatewayFinding names the gateway if there is only one and its name fits. Otherwise it counts them.
func gatewayFinding(i impact, format string, gateways []string) finding {
	named := finding{impact: i, text: fmt.Sprintf(format, "gateway "+gateways[0])}
	if len(gateways) == 1 && len(named.line()) <= maxHeadline {
		return named
	}
	return finding{impact: i, text: fmt.Sprintf(format, plural(uint32(len(gateways)), "gateway"))}
}
