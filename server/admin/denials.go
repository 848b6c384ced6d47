package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

const (
	maxRecentDenials = 10   // counts in a response
	maxDeniedMembers = 1000 // of the most denied keys, how many are checked for belonging to an organization
)

// addRecentDenials adds the subject's entries in the nodes' lists of denied keys, if the request asks
// for them. It ignores nodes that don't respond.
func (in *inspection) addRecentDenials(ctx context.Context) {
	if !in.req.GetWithRecentDenials() {
		return
	}
	listCtx, cancel := context.WithTimeout(ctx, timeoutFor(ctx))
	defer cancel()
	lists, _ := in.Cluster.Limited(listCtx, peer.Denials, limitedOfNode)
	denied := sumCounts(lists)
	var cached map[lookup.Hash]*cachedAnswer
	if in.subject.organization != "" {
		cached = in.cachedKeys(ctx, in.names, denied[:min(maxDeniedMembers, len(denied))])
	}
	for _, k := range denied {
		entry := &adminv1.RecentDenials{Identity: k.ID.String(), Count: k.Count, LastMs: floorMillis64(k.Last), Meter: k.meter}
		if in.subject.organization != "" {
			entry.Owner, entry.Name = in.ownerInOrganization(k.LimitedKey, cached[k.SHA256])
		} else {
			entry.Owner = in.ownerOfKeys(k.LimitedKey)
		}
		if entry.GetOwner() == adminv1.Owner_OWNER_UNVERIFIED_KEY {
			in.unverifiedKey = cmp.Or(in.unverifiedKey, limiter.Key{Partition: k.Partition, ID: k.ID})
		}
		if entry.GetOwner() != adminv1.Owner_OWNER_UNSPECIFIED {
			in.resp.RecentDenials = append(in.resp.RecentDenials, entry)
		}
	}
	in.resp.RecentDenials = slices.Clip(in.resp.RecentDenials[:min(maxRecentDenials, len(in.resp.RecentDenials))])
}

// ownerInOrganization tells whether k is the inspected organization or one of its keys, and returns
// such a key's name. cached is the answer about k's hash, or nil.
func (in *inspection) ownerInOrganization(k peer.LimitedKey, cached *cachedAnswer) (owner adminv1.Owner, name string) {
	listed := in.names.policy.Listed(k.SHA256).Organization
	switch id := in.subject.organization; {
	case k.ID == in.subject.key.ID:
		return adminv1.Owner_OWNER_ORGANIZATION, ""
	case listed != nil && listed.Name == id:
		return adminv1.Owner_OWNER_KEY, in.names.policy.KeyName(k.SHA256)
	case cached != nil && cached.Organization.Name == id:
		return adminv1.Owner_OWNER_KEY, cmp.Or(in.names.policy.KeyName(k.SHA256), cached.Name)
	}
	return adminv1.Owner_OWNER_UNSPECIFIED, ""
}

// ownerOfKeys tells which of the inspected key's counts k is, if any. All of a key's counts are listed
// with the key's SHA-256.
func (in *inspection) ownerOfKeys(k peer.LimitedKey) adminv1.Owner {
	o := in.standing.Organization
	unverified, isDerived := in.names.unverifiedKeyOf(in.subject, in.req)
	switch {
	case k.ID == in.subject.key.ID:
		return adminv1.Owner_OWNER_KEY
	case o != nil && k.ID == in.Hasher.Organization(o.Name).ID:
		return adminv1.Owner_OWNER_ORGANIZATION
	case isDerived && k.ID == unverified.ID:
		return adminv1.Owner_OWNER_UNVERIFIED_KEY
	case in.subject.digits() == "" || k.SHA256 != in.subject.sha256:
		return adminv1.Owner_OWNER_UNSPECIFIED
	case !isDerived && in.standing.unverified && in.names.hasFallback() && k.TierRef == in.names.policy.DefaultTier().Ref():
		return adminv1.Owner_OWNER_UNVERIFIED_KEY
	}
	return adminv1.Owner_OWNER_OTHER_COUNT
}
