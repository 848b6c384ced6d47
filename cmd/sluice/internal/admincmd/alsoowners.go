package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// alsoOwners is what the customer and the address of an item mean for its requests. A node can't
// tell, because an item's key is a hash.
type alsoOwners struct {
	blocked   *adminv1.Verdict // nil unless one of them is suspended or revoked
	countedAs string           // the address's key, if its limits in the policy replace the item's
}

func (s *selectedItem) findOwners(ctx context.Context, admin adminv1.AdminServiceClient, who customer) (owners alsoOwners, err error) {
	if blockingCause(who.verdict) != nil {
		owners.blocked = who.verdict
	}
	address := cmp.Or(s.address(), who.address)
	if address == "" {
		return owners, nil
	}
	entry, err := admin.Inspect(ctx, &adminv1.InspectRequest{Key: address, Tier: s.entry.Tier})
	if err != nil || entry.GetSha256() == "" || entry.GetLookedUp() { // the policy doesn't list it
		return owners, err
	}
	if owners.blocked == nil {
		owners.blocked = blockedAddress(address, entry, who.address != "")
	}
	if entry.GetStatus() == adminv1.KeyStatus_KEY_STATUS_ACTIVE && s.entry.YieldsTo(entry.GetTier(), entry.GetOwnLimits()) {
		owners.countedAs = address
	}
	return owners, nil
}

// blockingCause returns the cause in v that is a suspension or a revocation, or nil.
func blockingCause(v *adminv1.Verdict) *adminv1.Cause {
	i := slices.IndexFunc(v.GetCauses(), func(c *adminv1.Cause) bool {
		return c.GetKind() == adminv1.CauseKind_CAUSE_KIND_SUSPENDED || c.GetKind() == adminv1.CauseKind_CAUSE_KIND_REVOKED
	})
	if i < 0 {
		return nil
	}
	return v.GetCauses()[i]
}

// blockedAddress returns the verdict for an address that its entry blocks, and otherwise nil.
func blockedAddress(address string, entry *adminv1.InspectResponse, withoutKey bool) *adminv1.Verdict {
	cause := blockingCause(entry.GetVerdict())
	if cause == nil {
		return nil
	}
	var remarks []string
	if !withoutKey && cause.GetHttpStatus() != http.StatusForbidden {
		remarks = append(remarks, fmt.Sprintf("Its requests without an API key get %d.", cause.GetHttpStatus()))
		cause.HttpStatus = http.StatusForbidden
	}
	main := fmt.Sprintf("Denied (%d): the address %s is %s in the policy.", cause.GetHttpStatus(), address, cli.EnumName(cause.GetKind(), "CAUSE_KIND_"))
	return &adminv1.Verdict{Outcome: adminv1.Outcome_OUTCOME_DENIED, Causes: []*adminv1.Cause{cause}, Sentences: append([]string{main}, remarks...)}
}

// correct returns what the gateway does with a request, given the node's response about its count.
func (o alsoOwners) correct(resp *adminv1.InspectResponse) *adminv1.Verdict {
	v := resp.GetVerdict()
	switch {
	case o.blocked != nil:
		return o.blocked
	case v == nil:
	case o.countedAs != "":
		v.Sentences = append(v.Sentences, "The policy gives "+o.countedAs+" other limits, so this is the address's own count, which replaces the entry's.")
	case !resp.GetFound():
		v.Sentences = append(v.Sentences, "Nothing is counted for this item. "+alsoHint+".",
			"A new item gets 503 if sluice status reports that there is no room for items.")
	}
	return v
}
