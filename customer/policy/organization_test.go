package policy

import (
	"fmt"
	"strings"
	"testing"
)

// withOrganizations returns a policy file whose key "a" belongs to an organization, and which has these organizations.
func withOrganizations(organizations, of string) string {
	return fmt.Sprintf(`
tiers: {small: {windows: [{limit: 1}]}, large: {windows: [{limit: 9}]}}
default_tier: small
organizations: %s
keys: [{sha256: %s, organization: %s}, {sha256: %s}]
`, organizations, HashKey("a"), of, HashKey("b"))
}

func TestKeysHaveOrganizations(t *testing.T) {
	p, err := Parse([]byte(withOrganizations("{acme: {tier: large}, other: {tier: small}}", "acme")))
	if err != nil {
		t.Fatal(err)
	}
	if r, err := p.Resolve("a", ""); err != nil || r.Organization == nil || r.Organization.Name != "acme" || r.Organization.Tier.Limit() != 9 || r.Tier.Limit() != 9 || !r.OrganizationOnly {
		t.Errorf("a: %+v, %v", r, err)
	}
	for _, key := range []string{"b", "unlisted", "acme"} {
		if r, err := p.Resolve(key, ""); err != nil || r.Organization != nil || key == "acme" && r.Known {
			t.Errorf("%s: %+v, %v", key, r, err)
		}
	}
	if _, ok := p.Organization("acne"); ok || p.Organizations() != 2 {
		t.Errorf("%d organizations", p.Organizations())
	}
	for _, other := range []string{
		withOrganizations("{acme: {tier: small}, other: {tier: small}}", "acme"), withOrganizations("{acme: {tier: large}, other: {tier: small}}", "other"),
	} {
		if q, err := Parse([]byte(other)); err != nil || q.Fingerprint() == p.Fingerprint() {
			t.Errorf("another policy has the same fingerprint (%v):%s", err, other)
		}
	}
	if q, err := Parse([]byte(withOrganizations("{other: {tier: small}, acme: {tier: large}}", "acme"))); err != nil || q.Fingerprint() != p.Fingerprint() {
		t.Errorf("the order changes the fingerprint (%v)", err)
	}
}

func TestWrongOrganizations(t *testing.T) {
	for want, file := range map[string]string{
		"line 4: organizations.acme.tier: must be the name of a tier":        withOrganizations("{acme: {tier: huge}}", "acme"),
		"line 4: organizations.acme.tier: is required":                       withOrganizations("{acme: {}}", "acme"),
		"line 4: organizations: must have 1 to 65535":                        withOrganizations("{}", "acme"),
		"line 4: organizations: must be a mapping":                           withOrganizations("[acme]", "acme"),
		"line 4: organizations.acme: is given twice":                         withOrganizations("{acme: {tier: small}, acme: {tier: small}}", "acme"),
		"line 4: organizations[0]: an organization's name must have 1 to 64": withOrganizations("{a b: {tier: small}}", "acme"),
		"line 5: keys[0].organization: must be the name of an organization":  withOrganizations("{acme: {tier: small}}", "acne"),
		"line 5: keys[0].organization: must be text":                         withOrganizations("{acme: {tier: small}}", "17"),
	} {
		p, err := Parse([]byte(file))
		if p != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want %q, got %v", file, want, err)
		}
	}
}

// withSharingKey returns a policy file whose key "a" has these fields.
func withSharingKey(fields string) string {
	return fmt.Sprintf(`
tiers: {small: {windows: [{limit: 1}]}, large: {windows: [{limit: 9, per: calendar_month}], max_body: 1kB}}
organizations: {acme: {tier: large, renews_on: 17}, plain: {tier: small}, late: {tier: small, status: suspended}}
keys: [{sha256: %s, %s}]
`, HashKey("a"), fields)
}

func TestAKeyWithOnlyItsOrganizationsLimits(t *testing.T) {
	for fields, want := range map[string]Status{
		"organization: acme": Active, "organization: plain": Active, "organization: late": Suspended, "organization: acme, status: revoked": Revoked,
	} {
		p, err := Parse([]byte(withSharingKey(`tier: "@organization", ` + fields)))
		if err != nil {
			t.Fatal(err)
		}
		r, err := p.Resolve("a", "small")
		if err != nil || !r.OrganizationOnly || r.Tier != r.Organization.Tier || r.Status != want || r.OwnLimits() || p.UnusedRenewalDays() != nil {
			t.Errorf("%s: %+v, %v", fields, r, err)
		}
	}
}

func TestAKeyWithOnlyItsOrganizationsLimitsChangesTheFingerprint(t *testing.T) {
	shared, err := Parse([]byte(withSharingKey(`tier: "@organization", organization: plain`)))
	if err != nil {
		t.Fatal(err)
	}
	if own, err := Parse([]byte(withSharingKey("tier: small, organization: plain"))); err != nil || own.Fingerprint() == shared.Fingerprint() {
		t.Errorf("a key that has the same tier as its own has the same fingerprint (%v)", err)
	}
}

func TestWrongKeysWithOnlyTheirOrganizationsLimits(t *testing.T) {
	const valid = `tier: "@organization", organization: acme`
	for fields, want := range map[string]string{
		`tier: "@organization"`:                     "keys[0].organization: is required",
		`tier: "@organization", organization: acne`: "keys[0].organization: must be the name of an organization",
		`tier: @organization, organization: acme`:   "needs quotes",
		`tier: "@Organization", organization: acme`: "leave it out for a key that shares its organization's plan",
		`tier: organization, organization: acme`:    "leave it out for a key that shares its organization's plan",
		valid + ", windows: [{limit: 1}]":           "keys[0].windows: cannot be set",
		valid + ", concurrent: 1":                   "keys[0].concurrent: cannot be set",
		valid + ", meters: {tokens: [{limit: 1}]}":  "keys[0].meters: cannot be set",
		valid + ", renews_on: 3":                    "keys[0].renews_on: cannot be set",
	} {
		if _, err := Parse([]byte(withSharingKey(fields))); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: want only %q, got %v", fields, want, err)
		}
	}
}
