package lookup

import (
	"crypto/sha256"
	"strings"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// A Hash is the SHA-256 of an API key.
type Hash = [sha256.Size]byte

// An Answer is what the application has said about a key. The zero Answer means that it has said
// nothing usable: the lookup is still running or has failed.
type Answer struct {
	Answered bool
	// Status takes the organization's into account. It is Unknown if there is no such key.
	Status       policy.Status
	Tier         *limiter.Tier // with its quota; may be nil unless the key is Active
	Name         string
	Organization policy.Organization // its Name is empty if the key has none
	// OrganizationOnly says that the key has no limits of its own. Its requests count only for the
	// Organization, and Tier is the organization's.
	OrganizationOnly bool

	// These are as in account.Plan.
	RenewsOn uint8
	Quota    limiter.Quota
}

// Plan returns the key's plan.
func (a *Answer) Plan() account.Plan {
	if !a.Answered {
		return account.Unverified()
	}
	plan := account.Plan{Tier: a.Tier, Status: a.Status, RenewsOn: a.RenewsOn, Quota: a.Quota, Source: account.Application}
	if a.Organization.Name != "" {
		plan = plan.In(a.Organization, a.OrganizationOnly)
	}
	return plan
}

// unknownKey is the answer about a key that the application doesn't have.
var unknownKey = Answer{Answered: true, Status: policy.Unknown}

// The texts of a record. A tier is as in account.Terms. A quota is a limiter.Quota's String.
const (
	tierText = iota
	nameText
	organizationText
	organizationTierText
	organizationNameText
	quotaText
	organizationQuotaText
	texts
)

// A record is an account.Entry as the cache keeps it. Its texts share one string to save memory.
type record struct {
	packed                         string
	ends                           [texts - 1]uint16 // the last text ends with packed
	status, organizationStatus     policy.Status     // status is Unknown in the zero record
	renewsOn, organizationRenewsOn uint8             // 0: the entry doesn't say
}

func newRecord(e *account.Entry) record {
	key, o := &e.Key, &e.Organization
	all := [texts]string{
		tierText: key.Tier, nameText: key.Name, quotaText: key.Quota.String(),
		organizationText: e.OrganizationID, organizationTierText: o.Tier, organizationNameText: o.Name, organizationQuotaText: o.Quota.String(),
	}
	r := record{
		packed: strings.Join(all[:], ""), status: key.Status, organizationStatus: o.Status,
		renewsOn: key.RenewsOn, organizationRenewsOn: o.RenewsOn,
	}
	end := 0
	for i, text := range all[:len(r.ends)] {
		end += len(text)
		r.ends[i] = uint16(end)
	}
	return r
}

func (r *record) exists() bool { return r.status != policy.Unknown }

// isBare reports whether the record has only a status, as that of a listed key does which the application lacks.
func (r *record) isBare() bool { return *r == record{status: r.status} }

func (r *record) text(i int) string {
	switch i {
	case 0:
		return r.packed[:r.ends[0]]
	case len(r.ends):
		return r.packed[r.ends[i-1]:]
	}
	return r.packed[r.ends[i-1]:r.ends[i]]
}

// describedOrganization returns the ID of the key's organization if the record has all that a call
// about the organization needs, and otherwise "". The entry of a revoked key may leave out the tier.
// That of an active key has none only if the policy lists the organization.
func (r *record) describedOrganization() string {
	if r.text(organizationTierText) == "" && r.organizationStatus == policy.Active && r.status != policy.Active {
		return ""
	}
	return r.text(organizationText)
}

// entry unpacks the record. It allocates nothing.
func (r *record) entry() account.Entry {
	quota, _ := limiter.ParseQuota(r.text(quotaText)) // Quota.String wrote it
	return account.Entry{
		Key:            account.Terms{Tier: r.text(tierText), Name: r.text(nameText), Quota: quota, Status: r.status, RenewsOn: r.renewsOn},
		OrganizationID: r.text(organizationText),
		Organization:   r.organizationTerms(),
	}
}

func (r *record) organizationTerms() account.Terms {
	quota, _ := limiter.ParseQuota(r.text(organizationQuotaText))
	return account.Terms{
		Tier: r.text(organizationTierText), Name: r.text(organizationNameText), Quota: quota,
		Status: r.organizationStatus, RenewsOn: r.organizationRenewsOn,
	}
}

// resolve returns what the record means under the policy p. It fails as [account.OfLookup] does.
func (r *record) resolve(p *policy.Policy) (Answer, error) {
	e := r.entry()
	plan, err := account.OfLookup(p, &e)
	if err != nil {
		return Answer{}, err
	}
	return Answer{
		Answered: true, Status: plan.Status, Tier: plan.Tier, Name: e.Key.Name, RenewsOn: plan.RenewsOn, Quota: plan.Quota,
		Organization: plan.Organization, OrganizationOnly: plan.Counts == account.SharedCount,
	}, nil
}
