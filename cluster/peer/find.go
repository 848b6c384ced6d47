package peer

import (
	"crypto/sha256"
	"time"

	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// MaxFound is how many keys a node looks for by a prefix, in its table and among the listed keys each.
const MaxFound = 10

// MaxNamed is how many looked-up keys with the same name a node returns, and how many organizations.
const MaxNamed = 100

// A Query asks a node which keys it knows.
type Query struct {
	Prefix string        // hex digits in lower case: keys whose identity or SHA-256 begins so; "": none
	Keys   []limiter.Key // those of these whose SHA-256 it knows

	// SearchCache applies Prefix, Keys and Name to the node's looked-up keys and their organizations.
	// The node then reads its whole cache.
	SearchCache bool
	Name        limiter.Key         // a name, hashed like a key because it may be one; zero: none
	Hashes      [][sha256.Size]byte // looked-up keys by their SHA-256, which needs no search
	MembersOf   [][sha256.Size]byte // a few looked-up keys of each organization whose ID has this SHA-256; no search either
}

// A FoundKey is a key that matches a Query.
type FoundKey struct {
	Key    limiter.Key
	SHA256 [sha256.Size]byte // by which the policy lists the key; zero: it does not, or the node does not know
	// Answer is set for a looked-up key or organization. It is about the key that has SHA256, which
	// for an organization is one of its keys.
	Answer *CachedAnswer
}

// A CachedAnswer is what the application last told a node about a key.
type CachedAnswer struct {
	Key            Account
	OrganizationID string // "": the key has no organization
	Organization   Account
	Age            time.Duration
	// OrganizationOnly says that the key has no limits of its own.
	OrganizationOnly bool
}

// An Account is a key or an organization as the application describes it. Tier is a tier's Ref.
type Account struct {
	Name, Tier, Status string
	Quota              limiter.Quota
}

func queryToProto(q Query) *peerv1.FindRequest {
	req := &peerv1.FindRequest{Prefix: q.Prefix, SearchCache: q.SearchCache}
	for _, k := range q.Keys {
		req.Keys = append(req.Keys, keyToProto(k))
	}
	for _, hash := range q.Hashes {
		req.Hashes = append(req.Hashes, hash[:])
	}
	for _, hash := range q.MembersOf {
		req.MembersOf = append(req.MembersOf, hash[:])
	}
	if q.Name != (limiter.Key{}) {
		req.Name = keyToProto(q.Name)
	}
	return req
}

func queryOf(req *peerv1.FindRequest) (q Query, err error) {
	q = Query{Prefix: req.GetPrefix(), SearchCache: req.GetSearchCache()}
	for _, m := range req.GetKeys() {
		k, err := keyOf(m)
		if err != nil {
			return Query{}, err
		}
		q.Keys = append(q.Keys, k)
	}
	q.Hashes, q.MembersOf = hashesOf(req.GetHashes()), hashesOf(req.GetMembersOf())
	if req.GetName() != nil {
		q.Name, err = keyOf(req.GetName())
	}
	return q, err
}

func hashesOf(list [][]byte) (hashes [][sha256.Size]byte) {
	for _, hash := range list {
		if len(hash) == sha256.Size {
			hashes = append(hashes, [sha256.Size]byte(hash))
		}
	}
	return hashes
}

func cachedAnswerToProto(a *CachedAnswer) *peerv1.CachedAnswer {
	if a == nil {
		return nil
	}
	m := &peerv1.CachedAnswer{
		Key: accountToProto(a.Key), OrganizationId: a.OrganizationID, AgeNs: nonNegativeNanos(a.Age), OrganizationOnly: a.OrganizationOnly,
	}
	if a.OrganizationID != "" {
		m.Organization = accountToProto(a.Organization)
	}
	return m
}

func cachedAnswerOf(m *peerv1.CachedAnswer) *CachedAnswer {
	if m == nil {
		return nil
	}
	return &CachedAnswer{
		Key: accountOf(m.GetKey()), OrganizationID: m.GetOrganizationId(), Organization: accountOf(m.GetOrganization()),
		Age: clampDuration(m.GetAgeNs()), OrganizationOnly: m.GetOrganizationOnly(),
	}
}

func accountToProto(a Account) *peerv1.Account {
	return &peerv1.Account{Name: a.Name, Tier: a.Tier, Status: a.Status, Quota: a.Quota.String()}
}

func accountOf(m *peerv1.Account) Account {
	return Account{m.GetName(), m.GetTier(), m.GetStatus(), quotaOf(m.GetQuota())}
}

// hashToProto returns the bytes of hash, and none if it is zero.
func hashToProto(hash [sha256.Size]byte) []byte {
	if hash == [sha256.Size]byte{} {
		return nil
	}
	return hash[:]
}
