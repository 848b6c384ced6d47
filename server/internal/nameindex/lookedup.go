package nameindex

import (
	"slices"

	"golang.org/x/text/unicode/norm"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// FindLookedUp returns the keys in cache that match q, and the organizations of cached keys that do.
// With q.SearchCache it reads the whole cache, but allocates only for the matches. An organization is
// in the result several times if its keys disagree about it.
//
// A key from the feed has no identity until its first request. q.Hashes and q.MembersOf return it with
// a zero Key. A search doesn't return it, but finds its organization.
func FindLookedUp(cache *lookup.Cache, hasher limiter.Hasher, q peer.Query) (found []peer.FoundKey) {
	for _, hash := range q.Hashes {
		if k, ok := cache.Known(hash); ok {
			found = append(found, foundKey(k.Key, &k))
		}
	}
	for _, organization := range q.MembersOf {
		for _, k := range cache.Members(organization) {
			found = append(found, foundKey(k.Key, &k))
		}
	}
	if !q.SearchCache {
		return found
	}
	s := newSearch(hasher, q)
	for k := range cache.All() {
		s.visit(&k)
	}
	found = append(found, s.keys...)
	for _, versions := range s.organizations {
		found = append(found, versions...)
	}
	return found
}

// A search collects the cached keys and organizations that match a query.
type search struct {
	hasher limiter.Hasher
	query  peer.Query
	wanted map[limiter.Identity]bool // query.Keys
	most   int                       // matches by name or prefix, of keys and of organizations each

	keys          []peer.FoundKey
	organizations map[limiter.Identity][]peer.FoundKey // see withVersion
}

func newSearch(hasher limiter.Hasher, q peer.Query) *search {
	s := &search{
		hasher: hasher, query: q, most: peer.MaxFound,
		wanted: make(map[limiter.Identity]bool, len(q.Keys)), organizations: make(map[limiter.Identity][]peer.FoundKey),
	}
	if q.Name != (limiter.Key{}) {
		s.most = peer.MaxNamed
	}
	for _, k := range q.Keys {
		s.wanted[k.ID] = true
	}
	return s
}

func (s *search) visit(k *lookup.KnownKey) {
	byHash := s.query.Prefix != "" && HasPrefix(k.Hash, s.query.Prefix)
	if k.Key != (limiter.Key{}) && (s.wanted[k.Key.ID] || len(s.keys) < s.most && (byHash || s.matches(k.Key.ID, k.Name))) {
		s.keys = append(s.keys, foundKey(k.Key, k))
	}
	if k.Organization.Name == "" {
		return
	}
	key := s.hasher.Organization(k.Organization.Name)
	versions := s.organizations[key.ID]
	if versions != nil || s.wanted[key.ID] || len(s.organizations) < s.most && s.matches(key.ID, k.Organization.DisplayName) {
		s.organizations[key.ID] = withVersion(versions, key, k)
	}
}

// maxVersions is from how many versions of an organization on only another status adds one more.
const maxVersions = 8

// withVersion adds what k says about its organization to versions, which has the newest answer for each
// status, tier and quota. Keys are refreshed one by one, so after a change a node enforces several versions.
func withVersion(versions []peer.FoundKey, organization limiter.Key, k *lookup.KnownKey) []peer.FoundKey {
	said := account("", k.Organization.Tier, k.Organization.Status)
	i := slices.IndexFunc(versions, func(v peer.FoundKey) bool {
		o := &v.Answer.Organization
		return o.Status == said.Status && (o.Tier == said.Tier && o.Quota == said.Quota || len(versions) >= maxVersions)
	})
	if i < 0 {
		return append(versions, foundKey(organization, k))
	}
	if k.Age < versions[i].Answer.Age {
		versions[i] = foundKey(organization, k)
	}
	return versions
}

// matches reports whether the query's prefix fits id, or its name fits name.
func (s *search) matches(id limiter.Identity, name string) bool {
	q := &s.query
	return q.Prefix != "" && identityHasPrefix(id, q.Prefix) ||
		q.Name != (limiter.Key{}) && name != "" && s.hasher.Key(norm.NFC.String(name)) == q.Name
}

// foundKey returns the result for key, which is k itself or its organization.
func foundKey(key limiter.Key, k *lookup.KnownKey) peer.FoundKey {
	answer := &peer.CachedAnswer{Key: account(k.Name, k.Tier, k.Status), Age: k.Age, OrganizationOnly: k.OrganizationOnly}
	if !k.OrganizationOnly {
		answer.Key.Quota = k.Quota // it may apply to the tier of a listed key, even if k.Tier has no use for it
	}
	if o := &k.Organization; o.Name != "" {
		answer.OrganizationID, answer.Organization = o.Name, account(o.DisplayName, o.Tier, o.Status)
	}
	return peer.FoundKey{Key: key, SHA256: k.Hash, Answer: answer}
}

func account(name string, tier *limiter.Tier, status policy.Status) peer.Account {
	a := peer.Account{Name: name, Status: status.String()}
	if tier != nil {
		a.Tier, a.Quota = tier.Ref(), tier.Quota()
	}
	return a
}

// AnswerOf returns what an answer from another node's cache means under p. A tier that p lacks is nil.
func AnswerOf(p *policy.Policy, cached *peer.CachedAnswer) lookup.Answer {
	a := lookup.Answer{Answered: true, Name: cached.Key.Name, Status: statusOf(cached.Key.Status), OrganizationOnly: cached.OrganizationOnly}
	if a.Tier = p.ByRefWithQuota(cached.Key.Tier, cached.Key.Quota); !a.OrganizationOnly {
		a.Quota = cached.Key.Quota
	}
	if o := cached.Organization; cached.OrganizationID != "" {
		a.Organization = policy.Organization{Name: cached.OrganizationID, DisplayName: o.Name, Status: statusOf(o.Status)}
		a.Organization.Tier = p.ByRefWithQuota(o.Tier, o.Quota)
	}
	a.RenewsOn, a.Organization.RenewsOn = renewalDayOf(a.Tier), renewalDayOf(a.Organization.Tier)
	return a
}

// renewalDayOf returns the billing day of a tier, which may be nil, or 0 if it has no monthly window.
func renewalDayOf(tier *limiter.Tier) uint8 {
	if tier == nil || !tier.HasMonthlyWindows() {
		return 0
	}
	return uint8(tier.RenewsOn())
}

func statusOf(name string) policy.Status {
	for _, s := range []policy.Status{policy.Active, policy.Suspended, policy.Revoked, policy.Unrecognized} {
		if s.String() == name {
			return s
		}
	}
	return policy.Unknown
}
