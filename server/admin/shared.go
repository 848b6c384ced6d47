package admin

import (
	"context"
	"regexp"
	"strings"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// A key that has no limits of its own has no counts or leases either. Its organization has them.

// countedKey returns the Key that has the counts and leases of a subject with the resolution r.
func (n *names) countedKey(of subject, r policy.Resolution) limiter.Key {
	if r.OrganizationOnly {
		return n.hasher.Organization(r.Organization.Name)
	}
	return of.key
}

// hasCounts reports whether the counts of a subject can be found. Those of a listed key need its
// identity, which only a request reveals, unless they are its organization's.
func (n *names) hasCounts(of subject) bool {
	return of.key != limiter.Key{} || n.policy.Listed(of.sha256).OrganizationOnly
}

// keyStanding is standingOf for calls that only need to know where a key is counted. It is zero for
// an organization, and for a key that is neither listed nor looked up.
func (s *service) keyStanding(ctx context.Context, n *names, of subject, req keyRequest) standing {
	listed := n.policy.Listed(of.sha256)
	if listed.Known && n.verifiesListed(&listed, req) {
		return s.verifiedStanding(ctx, n, &of, listed)
	}
	if !of.lookedUp || of.organization != "" {
		return standing{Resolution: listed}
	}
	e := s.enforcementOf(ctx, n, of)
	if of.cached = e.shown(); of.cached == nil {
		return standing{noStatus: true, problem: e.problem.Error()}
	}
	return standing{Resolution: of.resolution()}
}

// errSharedUsage returns the error for a reset of a key that has no limits of its own. Resetting the
// organization would affect its other keys, so the operator has to ask for that.
func errSharedUsage(req keyRequest, o *policy.Organization) error {
	return subjectField(req).Invalid("nothing was reset, because this key has no limits of its own and its requests count for its organization. " +
		"To reset the usage of all the organization's keys, run: sluice reset --organization " + shellWord(o.Name))
}

var plainWord = regexp.MustCompile(`^[\w.:/@-]+$`)

// shellWord quotes text, which comes from the application, so that it is safe to paste into a shell.
func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
