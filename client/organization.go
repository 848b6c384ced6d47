package client

import (
	"cmp"
	"fmt"
	"unicode/utf8"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// An Organization is a customer's account, for [Client.Usage]. Its JSON form is the organization
// object of a key lookup, so your lookup endpoint can return the same value.
//
// Only ID is required. The other fields describe the plan, in case neither the policy nor a node's
// lookup cache knows the organization, as after a restart. Nodes never cache them.
type Organization struct {
	// ID has 1 to 200 bytes. Write a numeric ID in decimal digits.
	ID string `json:"id"`
	// Tier is the name of a tier in the policy.
	Tier string `json:"tier,omitempty"`
	// Limits are custom limits in place of Tier, such as "=600/1m;20".
	Limits string `json:"limits,omitempty"`
	// RenewsOn is the billing day, from 1 to 31, or 0 if it is not known.
	RenewsOn int `json:"renews_on,omitempty"`
	// Quota has monthly limits that replace the tier's, for "requests" and for meters. As in a key
	// lookup, a limit above 1,000,000,000 counts as that maximum, and 0 counts as 1.
	Quota map[string]int64 `json:"quota,omitempty"`
	// Status is "active", "suspended", "revoked", or another status that a key lookup may return. Empty means active.
	Status string `json:"status,omitempty"`
	// Name is a name for people. Only its first 200 characters are sent.
	Name string `json:"name,omitempty"`
}

const (
	maxRenewalDay  = 31
	maxQuotaLimits = 65  // requests, and the most meters that a tier can have
	maxNameRunes   = 200 // nodes keep no more of a name
)

// validate rejects what can't be encoded or is oversized, because that would fail the whole request.
// The nodes check the rest.
func (o *Organization) validate() *Error {
	switch {
	case o.ID == "":
		return errField(contract.InvalidRequest, "/id", "is required")
	case o.RenewsOn < 0 || o.RenewsOn > maxRenewalDay:
		return errField(contract.ValidationError, "/renews_on", fmt.Sprintf("is %d, must be a day of the month, from 1 to 31", o.RenewsOn))
	case !utf8.ValidString(o.Name):
		return errField(contract.InvalidRequest, "/name", "is not valid UTF-8")
	}
	return cmp.Or(
		checkText("/id", o.ID, maxOrganization),
		checkText("/tier", o.Tier, maxTier),
		checkText("/limits", o.Limits, maxText),
		checkText("/status", o.Status, maxTier),
		checkQuota(o.Quota),
	)
}

func checkQuota(quota map[string]int64) *Error {
	if len(quota) > maxQuotaLimits {
		return errField(contract.ValidationError, "/quota", fmt.Sprintf("has %d limits, may have %d", len(quota), maxQuotaLimits))
	}
	for name, limit := range quota {
		if name != contract.Requests && contract.CheckMeterName(name) != nil {
			return errField(contract.ValidationError, "/quota", "each name must be requests or the name of a meter")
		}
		if limit < 0 {
			return errField(contract.ValidationError, "/quota/"+name, fmt.Sprintf("is %d, must be from 1 to %d", limit, maxUnits))
		}
	}
	return nil
}

// proto converts an organization that validate has accepted.
func (o *Organization) proto() *sluicev1.Organization {
	out := &sluicev1.Organization{
		Id: o.ID, Tier: o.Tier, Limits: o.Limits, RenewsOn: uint32(o.RenewsOn), Status: o.Status, Name: o.Name,
	}
	if utf8.RuneCountInString(o.Name) > maxNameRunes {
		out.Name = string([]rune(o.Name)[:maxNameRunes])
	}
	if len(o.Quota) > 0 {
		out.Quota = make(map[string]uint32, len(o.Quota))
		for name, limit := range o.Quota {
			out.Quota[name] = uint32(min(max(limit, 1), maxUnits))
		}
	}
	return out
}
