package lookup

import (
	"errors"
	"strings"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

// An OrganizationEntry is the organization object of a lookup's entry, before a policy is applied to it.
type OrganizationEntry struct {
	ID       string
	Tier     string // a tier's name, or limits; empty if the object has neither
	Name     string
	Status   policy.Status // Unknown if the object has none
	RenewsOn int           // 0 if the object has none
	Quota    limiter.Quota
}

// DecodeOrganization reads an organization object, and accepts the same forms as a lookup does. Only
// id is required. The error begins with the name of the invalid field, if there is one. With an error,
// the result has only the ID, and only if that is valid.
func DecodeOrganization(raw []byte) (OrganizationEntry, error) {
	object := parseJSON(raw)
	if !object.isObject() && !object.isEmptyCollection() {
		return OrganizationEntry{}, errors.New(`must be a JSON object such as {"id": "org_17"}`)
	}
	f := readFields(object, organizationPath)
	f.path = "" // the caller knows where the object is
	o := OrganizationEntry{
		ID: strings.Clone(f.readID(Hash{})), Tier: strings.Clone(f.readTier()), Name: strings.Clone(f.readName(Hash{})),
		RenewsOn: int(f.readRenewalDay()), Quota: f.readQuota(),
	}
	if f.hasStatus() {
		o.Status = f.readStatus()
	}
	if f.err != nil {
		return OrganizationEntry{ID: o.ID}, f.err
	}
	return o, nil
}

// Plan returns the tier that the entry describes, with its billing day and quota. The error begins with
// the name of the invalid field.
func (o *OrganizationEntry) Plan(p *policy.Policy) (*limiter.Tier, error) {
	tier, err := tierOf(p, o.Tier, uint8(o.RenewsOn))
	if err != nil {
		return nil, err
	}
	return policy.ApplyQuota(tier, o.Quota)
}
