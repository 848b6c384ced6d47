package lookup

import (
	"errors"
	"slices"
	"strings"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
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
// id is required. A malformed field is an error, although a lookup would go on without it, because this
// caller can be told. The error begins with the name of the invalid field, if there is one. With an error,
// the result has only the ID, and only if that is valid.
func DecodeOrganization(raw []byte) (OrganizationEntry, error) {
	object := parseJSON(raw)
	if !object.isObject() && !object.isEmptyCollection() {
		return OrganizationEntry{}, errors.New(`must be a JSON object such as {"id": "org_17"}`)
	}
	f := readFields(object, organizationPath)
	f.path = "" // the caller knows where the object is
	id, t := strings.Clone(f.readID(Hash{})), f.readTerms(Hash{})
	if i := slices.IndexFunc(f.faults, func(f fault) bool { return f.kind != adjusted }); i >= 0 {
		return OrganizationEntry{ID: id}, f.faults[i].err
	}
	o := OrganizationEntry{ID: id, Tier: strings.Clone(t.Tier), Name: strings.Clone(t.Name), RenewsOn: int(t.RenewsOn), Quota: t.Quota}
	if f.hasStatus() {
		o.Status = t.Status
	}
	return o, nil
}

// Plan returns the tier that the entry describes, with its billing day and quota. The error begins with
// the name of the invalid field.
func (o *OrganizationEntry) Plan(p *policy.Policy) (*limiter.Tier, error) {
	terms := account.Terms{Tier: o.Tier, Quota: o.Quota, RenewsOn: uint8(o.RenewsOn)}
	return terms.Resolve(p)
}
