package lookup

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

// MaxOrganizationID is the length of the longest id of an organization, in bytes.
const MaxOrganizationID = 200

// decodeEntry reads the entry about a key. The record doesn't exist if there is no such key, or if
// the entry is invalid under the policy p.
//
// An entry that suspends or revokes its key is never invalid, whatever else is wrong with it.
func decodeEntry(entry value, key Hash, p *policy.Policy) (record, error) {
	if entry.isNoKey() {
		return record{}, nil
	}
	var all [texts]string
	own := readFields(entry, keyPath)
	own.requireObject()
	status, organizationStatus := own.readStatus(), policy.Active
	all[tierText], all[nameText] = own.readTier(), own.readName(key)
	all[quotaText] = own.readQuota().String()
	renewsOn, organizationRenewsOn := own.readRenewalDay(), uint8(0)
	shared := readFields(own.organization, organizationPath)
	if !shared.isNoOrganization(p) {
		shared.requireObject()
		organizationStatus, organizationRenewsOn = shared.readStatus(), shared.readRenewalDay()
		all[organizationText] = shared.readID(key)
		all[organizationTierText], all[organizationNameText] = shared.readTier(), shared.readName(key)
		all[organizationQuotaText] = shared.readQuota().String()
	}
	status = status.Within(organizationStatus)
	if status == policy.Active {
		if err := cmp.Or(own.err, shared.err); err != nil {
			return record{}, err
		}
	} else if shared.err != nil || !hasValidOrganizationTier(p, all) {
		all[organizationTierText] = "" // so that calls about the organization don't rely on this entry
	}
	r := newRecord(all, status, organizationStatus)
	r.renewsOn, r.organizationRenewsOn = renewsOn, organizationRenewsOn
	if _, err := r.resolve(p); err != nil {
		return record{}, err
	}
	return r, nil
}

// hasValidOrganizationTier reports whether the organization's tier and quota are valid under p.
func hasValidOrganizationTier(p *policy.Policy, all [texts]string) bool {
	tier, err := tierOf(p, strings.Clone(all[organizationTierText]), 0) // p may keep the text
	if listed, ok := p.Organization(all[organizationText]); ok {
		tier = listed.Tier
	}
	if err == nil {
		_, err = withQuota(tier, all[organizationQuotaText])
	}
	return err == nil
}

// What precedes the name of a field in an error.
const (
	keyPath          = ""
	organizationPath = "organization."
)

// A fields is a key's entry or its organization. Its read methods keep the first problem in err.
type fields struct {
	status, tier, limits, name, renewsOn, quota, id, organization value

	object value
	path   string
	err    error
}

func readFields(object value, path string) fields {
	f := fields{object: object, path: path}
	for name, v := range object.members() {
		f.set(name, v)
	}
	return f
}

// set stores the value of a field, and returns false if the field means nothing in this object.
func (f *fields) set(name string, v value) bool {
	switch {
	case name == "status":
		f.status = v
	case name == "tier":
		f.tier = v
	case name == "limits":
		f.limits = v
	case name == "name":
		f.name = v
	case name == "renews_on":
		f.renewsOn = v
	case name == "quota":
		f.quota = v
	case name == "id" && f.path == organizationPath:
		f.id = v
	case name == "organization" && f.path == keyPath:
		f.organization = v
	default:
		return false
	}
	return true
}

// ignoredFields returns the paths of an entry's unknown fields, except those that may be secrets.
func ignoredFields(entry value) []string {
	own, shared := fields{path: keyPath}, fields{path: organizationPath}
	paths := own.unknown(entry)
	return append(paths, shared.unknown(own.organization)...)
}

// unknown reads object into f, and returns the sorted paths of the other fields.
func (f *fields) unknown(object value) (paths []string) {
	for name, v := range object.members() {
		isUnmatchedColumn := f.path == organizationPath && v.isNull() // of a LEFT JOIN
		if !f.set(name, v) && !isUnmatchedColumn && policy.Showable(name) {
			paths = append(paths, strings.Clone(f.path+name))
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

func (f *fields) fail(name, problem string) {
	if f.err == nil {
		f.err = fmt.Errorf("%s%s: %s", f.path, name, problem)
	}
}

func (f *fields) requireObject() {
	if !f.object.isObject() && !f.object.isEmptyCollection() {
		f.err = fmt.Errorf("%s must be a JSON object", cmp.Or(strings.TrimSuffix(f.path, "."), "it"))
	}
}

// readText returns a field that is a string or, as ids often are, a number; "" if it is empty.
func (f *fields) readText(name string, v value) string {
	text := v.text()
	if text == "" && !v.isEmpty() {
		f.fail(name, "must be a string")
	}
	return text
}

// hasStatus accepts fewer empty values than the other fields, because false or 0 may mean "not active".
func (f *fields) hasStatus() bool { return !f.status.isNull() && f.status != `""` }

func (f *fields) readStatus() policy.Status {
	if !f.hasStatus() {
		return policy.Active
	}
	text := f.status.text()
	for _, s := range []policy.Status{policy.Active, policy.Suspended, policy.Revoked} {
		if strings.EqualFold(text, s.String()) {
			return s
		}
	}
	f.fail("status", "must be active, suspended or revoked")
	return policy.Active
}

// readTier returns the field tier or the field limits.
func (f *fields) readTier() string {
	tier, limits := f.readText("tier", f.tier), f.readText("limits", f.limits)
	switch {
	case tier != "" && limits != "":
		f.fail("tier", "cannot be combined with limits: return only one of the two")
	case f.tier == "false" && limits == "": // the query for the tier may have failed, and the key would lose its own limits
		f.fail("tier", "must be a string")
	case len(tier) > limiter.MaxTierName || policy.IsCallLimits(tier):
		f.fail("tier", "must be the name of a tier in the policy: put limits in the limits field")
	case limits != "" && !policy.IsCallLimits(limits):
		f.fail("limits", "must begin with an equals sign, as in =600/1m;20")
	case len(limits) > limiter.MaxLimitsName:
		f.fail("limits", fmt.Sprintf("has %d bytes, must have at most %d", len(limits), limiter.MaxLimitsName))
	default:
		return tier + limits
	}
	return ""
}

// readRenewalDay returns the field renews_on, or 0 if it is empty or 0. SQL's date functions give a
// day as 7, 7.0 or "07", so all of these are accepted.
func (f *fields) readRenewalDay() uint8 {
	if f.renewsOn.isEmpty() {
		return 0
	}
	day, err := strconv.ParseFloat(f.renewsOn.text(), 64)
	if err != nil || day != math.Trunc(day) || day < 0 || day > limiter.MaxRenewalDay {
		f.fail("renews_on", "must be a day of the month, from 1 to 31")
		return 0
	}
	return uint8(day)
}

// readName returns the field name in a form that logs and pages can show. Customers choose their
// names, so no name makes an entry invalid: that would let a customer keep an outdated entry.
func (f *fields) readName(key Hash) string {
	name := cleanName(f.readText("name", f.name))
	if hasKey(name, key) {
		return ""
	}
	if utf8.RuneCountInString(name) > policy.MaxName {
		return policy.CleanName(string([]rune(name)[:policy.MaxName]))
	}
	return name
}

// cleanName replaces control characters with spaces, and normalizes white space.
func cleanName(name string) string {
	if isPlain(name) {
		return name
	}
	return policy.CleanName(strings.Map(func(r rune) rune {
		if isControl(r) {
			return ' '
		}
		return r
	}, name))
}

// isPlain reports whether name is words of printable ASCII with one space between them, as most are.
func isPlain(name string) bool {
	previous := byte(' ')
	for _, c := range []byte(name) {
		if c < ' ' || c > '~' || c == ' ' && previous == ' ' {
			return false
		}
		previous = c
	}
	return previous != ' '
}

// readID returns an organization's id.
func (f *fields) readID(key Hash) string {
	id := f.readText("id", f.id)
	switch {
	case id == "":
		f.fail("id", "is required")
	case len(id) > MaxOrganizationID:
		f.fail("id", fmt.Sprintf("has %d bytes, must have at most %d", len(id), MaxOrganizationID))
	case strings.ContainsFunc(id, isControl):
		f.fail("id", "contains a control character")
	case hasKey(id, key) && sha256.Sum256([]byte(id)) == key:
		f.fail("id", "must not be the API key, because it appears in logs: use the organization's own ID")
	default:
		return id
	}
	return ""
}

func isControl(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.Is(unicode.Bidi_Control, r)
}

func hasKey(text string, key Hash) bool {
	return policy.HasKey(text, func(word string) bool { return sha256.Sum256([]byte(word)) == key })
}
