package policy

import (
	"errors"
	"iter"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/limiter"
)

// MaxOrganizations is the largest number of organizations in a policy.
const MaxOrganizations = 65_535

// An Organization has limits that all its keys share. A key may have limits of its own as well.
type Organization struct {
	Name string // by which keys and calls name it
	Tier *limiter.Tier

	DisplayName string // for people: the field name of the file; "": it has none
	Status      Status // unless it is Active, none of its keys may be used
	RenewsOn    uint8  // the billing day, which its keys have too unless they have their own; 0: none is set
}

// Organizations returns how many organizations the policy has.
func (p *Policy) Organizations() int { return len(p.organizations) }

// AllOrganizations yields the organizations in the order of the file.
func (p *Policy) AllOrganizations() iter.Seq[*Organization] { return slices.Values(p.organizations) }

// Organization returns the organization of that name, and false if there is none.
func (p *Policy) Organization(name string) (*Organization, bool) {
	o, ok := p.organizationsByName[name]
	return o, ok
}

// OrganizationTier is what a call names as its tier if its key is the name of an organization in the policy, and no API
// key. In the policy file it is the tier of a key that has only its organization's limits.
const OrganizationTier = "@organization"

// ErrUnknownOrganization is an error of [Policy.Resolve]: the call's key is the name of no organization.
var ErrUnknownOrganization = errors.New("no such organization")

// resolveOrganization does the work of Resolve for a call that names OrganizationTier.
func (p *Policy) resolveOrganization(name string) (Resolution, error) {
	o, ok := p.organizationsByName[name]
	if !ok {
		return Resolution{}, ErrUnknownOrganization
	}
	return Resolution{Tier: o.Tier, Status: o.Status, RenewsOn: o.RenewsOn}, nil
}

// KeyOf returns the Key under which h counts the calls that have this key and name this tier.
func KeyOf(h *limiter.Hasher, key, tier string) limiter.Key {
	if tier == OrganizationTier {
		return h.Organization(key)
	}
	return h.Key(key)
}

// organizationOf returns the organization of an entry, or nil if its key has none.
func (p *Policy) organizationOf(e entry) *Organization {
	if e.organization == 0 {
		return nil
	}
	return p.organizations[e.organization-1]
}

// organizations reads all organizations into the policy, whose tiers must have been read. It returns the value for
// entry.organization, from 1, by name; nil if f is absent or unusable. One whose name is invalid or repeated is reported and left
// out. One with another problem is reported and stays, perhaps with a nil Tier.
func (b *builder) organizations(f field) map[string]uint16 {
	if !b.Is(f, yaml.MappingNode, "a mapping") {
		return nil
	}
	n := len(f.Value.Content) / 2
	if n < 1 || n > MaxOrganizations {
		b.Report(f, "must have 1 to %d organizations, has %d", MaxOrganizations, n)
		return nil
	}
	b.policy.organizationsByName = make(map[string]*Organization, n)
	numbers := make(map[string]uint16, n)
	lines := make(map[string]int, n)
	for i := range n {
		name, entry := namedField(f, i)
		if name.Kind != yaml.ScalarNode || !validName(name.Value) {
			b.Report(entry, "an organization's name must have 1 to %d letters, digits, _ and -", limiter.MaxTierName)
			continue
		}
		if first, twice := lines[name.Value]; twice {
			b.Report(entry, "is given twice, first on line %d", first)
			continue
		}
		o := &Organization{Name: name.Value, Status: Active}
		if m, ok := b.Mapping(entry, "tier", "name", "status", "renews_on"); ok {
			b.Require(m.Get("tier"))
			o.Tier, o.DisplayName = b.policy.byName[b.tierName(m.Get("tier"))], b.name(m.Get("name"))
			o.Status = b.keyStatus(m.Get("status"))
			if o.RenewsOn = b.renewalDay(m.Get("renews_on")); o.Tier != nil {
				o.Tier = o.Tier.RenewingOn(int(o.RenewsOn))
			}
			if f := m.Get("renews_on"); f.Given() && !slices.ContainsFunc(b.policy.tiers, (*limiter.Tier).HasMonthlyWindows) {
				b.policy.unusedRenewalDays = append(b.policy.unusedRenewalDays, f.Path)
			}
		}
		b.policy.organizations = append(b.policy.organizations, o)
		b.policy.organizationsByName[o.Name] = o
		lines[o.Name], numbers[o.Name] = name.Line, uint16(len(b.policy.organizations))
	}
	return numbers
}

// isMistypedOrganizationTier reports whether name is no tier of the file, and resembles OrganizationTier.
func (b *builder) isMistypedOrganizationTier(name string) bool {
	_, declared := b.declared[name]
	name = strings.ToLower(strings.Trim(name, "@ "))
	return !declared && (name == "organization" || name == "organisation")
}

// keyOrganization returns the value for entry.organization of the organization that a key's field f names. It returns 0 if f is
// absent, and after it has reported a problem, such as an unknown name. numbers is the result of builder.organizations, and may
// be nil.
func (b *builder) keyOrganization(f field, numbers map[string]uint16) uint16 {
	name, ok := b.Text(f)
	if !ok {
		return 0
	}
	n, ok := numbers[name]
	if !ok {
		b.Report(f, "must be the name of an organization that is defined under organizations")
	}
	return n
}
