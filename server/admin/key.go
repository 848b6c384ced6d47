package admin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"slices"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
	"github.com/overten/sluice/proto/rpcerror"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// keyOf validates raw, the request's API key, and returns its partition and identity. tier is the one that the request names, ""
// if none; with policy.OrganizationTier raw names an organization. The error says that raw is empty or too long.
func (s *service) keyOf(raw, tier string) (limiter.Key, error) {
	if raw == "" {
		return limiter.Key{}, field("key").Invalid("is required")
	}
	if len(raw) > limiter.MaxKeyLen {
		return limiter.Key{}, field("key").OutOfRange("has %d bytes, must have 1 to %d", len(raw), limiter.MaxKeyLen)
	}
	return policy.KeyOf(&s.Hasher, raw, tier), nil
}

// A keyRequest names one key or organization, in one of three ways.
type keyRequest interface {
	GetKey() string
	GetName() string
	GetHash() string
	GetTier() string
}

// subjectField returns the field of req that says whom it is about.
func subjectField(req keyRequest) rpcerror.Field {
	switch {
	case req.GetKey() != "":
		return field("key")
	case req.GetName() != "":
		return field("name")
	case req.GetHash() != "":
		return field("hash")
	}
	return field("organization")
}

// subjectOf returns the key or organization that req names. Exactly one of key, name and hash must be set. For a name or a hash
// it may ask all nodes, which blocks. The error is ready for the operator. n is the current s.names. A key that is given as text
// need not be known to the policy or to any node.
func (s *service) subjectOf(ctx context.Context, n *names, req keyRequest) (subject, error) {
	of, err := s.findSubject(ctx, n, req)
	return of, cmp.Or(err, of.uncounted)
}

// findSubject is subjectOf, but also returns a key whose counts can't be found: see subject.uncounted.
func (s *service) findSubject(ctx context.Context, n *names, req keyRequest) (subject, error) {
	raw, name, hash := req.GetKey(), req.GetName(), req.GetHash()
	switch {
	case name != "" && raw+hash != "", hash != "" && raw != "":
		return subject{}, field("key").Invalid("only one of key, name and hash may be set")
	case name != "":
		return s.byName(ctx, n, name)
	case hash != "":
		return s.byHash(ctx, n, hash)
	}
	key, err := s.keyOf(raw, req.GetTier())
	if err != nil {
		return subject{}, err
	}
	if req.GetTier() == policy.OrganizationTier {
		switch _, listed := n.policy.Organization(raw); {
		case listed:
			return n.of(key, [sha256.Size]byte{}), nil
		case n.looksUp():
			return s.lookedUp(ctx, n, subject{key: key, organization: raw}), nil
		}
		return subject{key: key, organization: raw, unlisted: true}, nil
	}
	r, _ := n.policy.Resolve(raw, "") // an error is about the tier of a key that is not listed
	if r.LookUp && !keyname.IsItem(raw) && !n.policy.AcceptsAnyKey(req.GetTier()) {
		return s.lookedUp(ctx, n, subject{key: key, sha256: r.SHA256}), nil
	}
	return n.of(key, r.SHA256), nil
}

const noOrganization = "is the name of no organization in the policy"

// Errors for a name or a hash in the place of a key.
var (
	errIsName       = field("key").Invalid("is not a known key, but it matches a name in the policy. Use --name instead")
	errIsCachedName = field("key").Invalid("is not a known key, but it matches a customer's name. Use --name instead")
	errIsHash       = field("key").Invalid("is not a known key, but it matches the start of a hash. Use --hash instead")

	errIsOrganization = field("key").Invalid("is not a known key, but it is the ID of an organization. Use --organization instead")
)

// mistaken returns one of the errors above if the key of req, for which nothing is counted, is rather a name, a hash or an
// organization's ID, and an error for an organization that nobody knows. It is not enough that it looks like a hash, as many API keys do. Else it returns nil, also if req names no key by its
// text. of is what subjectOf returned for req. It may ask all nodes, which blocks.
func (s *service) mistaken(ctx context.Context, n *names, of subject, req keyRequest) error {
	switch doubtful := of.lookedUp && of.cached == nil; {
	case of.unlisted:
		return field("key").Invalid(noOrganization)
	case doubtful && of.organization != "":
		return field("key").Invalid(noOrganization + " or in a node's cache, and has no counts. " + cachedSince)
	case plainName(req.GetKey()) == "" || of.digits() != "" && !doubtful || of.organization != "":
		return nil
	}
	switch fit, _ := s.named(ctx, n, req.GetKey()); {
	case slices.ContainsFunc(fit, func(c subject) bool { return c.organization == req.GetKey() }),
		n.looksUp() && s.hasUsage(ctx, n, n.hasher.Organization(req.GetKey())):
		return errIsOrganization
	case len(fit) > 0 && fit[0].lookedUp:
		return errIsCachedName
	case len(fit) > 0:
		return errIsName
	}
	if prefix, ok := hashPrefix(req.GetKey()); ok {
		if fit, _ := s.hashed(ctx, n, prefix); len(fit) > 0 {
			return errIsHash
		}
	}
	return nil
}

// resolve returns the tier and status of the key or organization that req names; of is what subjectOf returned for req.
// It takes the first of these: the policy's entry, the tier in req, the tier of the key's latest request, and the default
// tier. Only the last is assumed. Without the key's text, the policy might list the key, so the default applies only if the
// policy neither lists nor looks up keys; otherwise the result is zero. Pass the error to resolveError.
func (n *names) resolve(of subject, req keyRequest, last lastUse) (r policy.Resolution, assumed bool, err error) {
	switch listed := n.policy.Listed(of.sha256); {
	case of.organization != "":
		r, err = n.policy.Resolve(of.organization, policy.OrganizationTier)
		return r, false, err
	case req.GetKey() != "":
		return n.resolveText(req.GetKey(), req.GetTier(), last)
	case listed.Known:
		r, err = n.withTierOfCall(listed, req.GetTier(), last)
		return r, false, err
	case req.GetTier() != "":
		tier, err := n.policy.OfCall(req.GetTier())
		return policy.Resolution{Tier: tier, Status: policy.Active}, false, err
	case last().Tier != nil:
		return last(), false, nil
	case n.policy.Keys() > 0 || n.looksUp() || n.policy.DefaultTier() == nil:
		return policy.Resolution{}, false, nil
	}
	return policy.Resolution{Tier: n.policy.DefaultTier(), Status: policy.Active}, true, nil
}

// resolveText is resolve for a key whose text is known.
func (n *names) resolveText(key, tier string, last lastUse) (r policy.Resolution, assumed bool, err error) {
	r, err = n.policy.Resolve(key, tier)
	if tier != "" {
		// Even with require_known_keys, nodes accept a client address from a gateway, and KEY/SCOPE
		// if the policy lists KEY.
		if err == nil && r.Status == policy.Unknown && !r.LookUp && (keyname.IsAddress(key) || last().Known) {
			r.Tier, _ = n.policy.OfCall(tier)
			r.Status = cmp.Or(last().Status, policy.Active)
		}
		return r, false, err
	}
	if r.Known {
		assumed = keyname.IsAddress(key) && r.Status == policy.Active && leavesTierToCall(&r) && last().Tier == nil
		r, err = n.withTierOfCall(r, tier, last)
		return r, assumed, err
	}
	if used := last(); n.stillAccepts(key, &used) {
		return used, false, nil
	}
	return r, r.Tier != nil, err
}

// stillAccepts reports whether the nodes would accept an unlisted key in the tier of its last request.
// With require_known_keys, they accept only a scope of a listed key, a client address, and a key in a
// tier with any_key.
func (n *names) stillAccepts(key string, last *policy.Resolution) bool {
	if last.Known || last.Tier == nil {
		return last.Known
	}
	return !n.policy.RequireKnownKeys() || keyname.IsAddress(key) || n.policy.AcceptsAnyKey(last.Tier.Name())
}

// leavesTierToCall reports whether a listed key's entry names neither a tier nor an organization.
func leavesTierToCall(r *policy.Resolution) bool { return r.Entry.Tier == nil && r.Organization == nil }

// withTierOfCall returns what a listed key gets in a call that names this tier, or for "" in its latest call.
func (n *names) withTierOfCall(listed policy.Resolution, tier string, last lastUse) (policy.Resolution, error) {
	switch {
	case !leavesTierToCall(&listed):
	case tier != "":
		named, err := n.policy.OfCall(tier)
		if err != nil {
			return policy.Resolution{}, err
		}
		return n.policy.ListedIn(listed.SHA256, named), nil
	case last().Known:
		listed.Tier = last().Tier
	}
	return listed, nil
}

// resolveError returns an error of [policy.Policy.Resolve] as one that names the field, and nil for nil.
func resolveError(err error) error {
	var limits *policy.CallLimitsError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, policy.ErrNoTier):
		return field("tier").Invalid("is required, because the policy has no default tier")
	case errors.As(err, &limits):
		return field("tier").Invalid(limits.Text)
	}
	if errors.Is(err, policy.ErrUnknownOrganization) {
		return field("key").Invalid(noOrganization)
	}
	return field("tier").Invalid("no such tier")
}

// keyStatus returns s as the API's enum. The enum has no value for an unrecognized status.
func keyStatus(s policy.Status) adminv1.KeyStatus {
	switch s {
	case policy.Active:
		return adminv1.KeyStatus_KEY_STATUS_ACTIVE
	case policy.Suspended:
		return adminv1.KeyStatus_KEY_STATUS_SUSPENDED
	case policy.Revoked:
		return adminv1.KeyStatus_KEY_STATUS_REVOKED
	case policy.Unrecognized:
		return adminv1.KeyStatus_KEY_STATUS_UNSPECIFIED
	}
	return adminv1.KeyStatus_KEY_STATUS_UNKNOWN
}
