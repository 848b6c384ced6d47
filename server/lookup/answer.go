package lookup

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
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
}

// unknownKey is the answer about a key that the application doesn't have.
var unknownKey = Answer{Answered: true, Status: policy.Unknown}

// The texts of a record. A tier is a tier's name, or limits. A quota is a limiter.Quota's String.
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

// A record is an entry of a response, as the cache keeps it. It names tiers and doesn't point to
// them, so it stays right when the policy changes. Its texts share one string to save memory.
type record struct {
	packed                         string
	ends                           [texts - 1]uint16 // the last text ends with packed
	status, organizationStatus     policy.Status     // status is Unknown in the zero record
	renewsOn, organizationRenewsOn uint8             // 0: the entry doesn't say
}

func newRecord(all [texts]string, status, organizationStatus policy.Status) record {
	r := record{packed: strings.Join(all[:], ""), status: status, organizationStatus: organizationStatus}
	end := 0
	for i, text := range all[:len(r.ends)] {
		end += len(text)
		r.ends[i] = uint16(end)
	}
	return r
}

func (r *record) exists() bool { return r.status != policy.Unknown }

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

// resolve returns what the record means under the policy p. It fails if an active key or its
// organization has no tier that p allows. A key needs none if it may not be used, or if it has an
// organization.
func (r *record) resolve(p *policy.Policy) (Answer, error) {
	a := Answer{Answered: true, Status: r.status, Name: r.text(nameText)}
	var err, organizationErr error
	if a.Tier, err = tierOf(p, r.text(tierText), r.renewsOn); err == nil {
		a.Tier, err = withQuota(a.Tier, r.text(quotaText))
	}
	if r.text(organizationText) != "" {
		a.Organization, organizationErr = r.organization(p)
		a.Status = a.Status.Within(a.Organization.Status)
		if tier := r.text(tierText); tier == "" || tier == policy.OrganizationTier {
			a.Tier, a.OrganizationOnly, err = a.Organization.Tier, true, nil
			if r.text(quotaText) != "" {
				err = errQuotaOnMember
			}
		}
	}
	switch {
	case a.Status != policy.Active:
	case err != nil:
		return Answer{}, err
	case organizationErr != nil:
		return Answer{}, fmt.Errorf("organization: %w", organizationErr)
	}
	return a, nil
}

// organization returns the key's organization, also with an error. If the policy lists it, the
// policy's tier, name and renewal day win, but both sides can suspend it, and the record's quota applies.
func (r *record) organization(p *policy.Policy) (o policy.Organization, err error) {
	if listed, ok := p.Organization(r.text(organizationText)); ok {
		o = *listed
		o.Status = o.Status.Within(r.organizationStatus)
	} else {
		o = policy.Organization{Name: r.text(organizationText), DisplayName: r.text(organizationNameText), Status: r.organizationStatus}
		o.Tier, err = tierOf(p, r.text(organizationTierText), r.organizationRenewsOn)
	}
	if err == nil {
		o.Tier, err = withQuota(o.Tier, r.text(organizationQuotaText))
	}
	return o, err
}

var errNoTier = errors.New("has neither tier nor limits: return one of the two")

// tierOf returns the tier that text names or describes.
func tierOf(p *policy.Policy, text string, renewsOn uint8) (*limiter.Tier, error) {
	if text == "" {
		return nil, errNoTier
	}
	if text == policy.OrganizationTier {
		return nil, errors.New("tier: " + text + " is only valid for a key that has an organization")
	}
	tier, err := p.OfCall(text)
	switch {
	case err == nil:
		return tier.RenewingOn(int(renewsOn)), nil
	case policy.IsCallLimits(text):
		return nil, fmt.Errorf("limits: %w", err)
	case policy.Showable(text):
		return nil, fmt.Errorf("tier: the policy has no tier %s: add the tier, or fix the application", text)
	}
	return nil, errors.New("tier: the policy has no tier with this name: add the tier, or fix the application")
}
