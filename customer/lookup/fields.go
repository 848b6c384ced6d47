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

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// MaxOrganizationID is the length of the longest id of an organization, in bytes.
const MaxOrganizationID = 200

// What precedes the name of a field in an error.
const (
	keyPath          = ""
	organizationPath = "organization."
)

// A fields is a key's entry or its organization. Its read methods note what is wrong with it.
type fields struct {
	status, tier, limits, name, renewsOn, quota, id, organization value

	object value
	path   string
	faults []fault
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

func (f *fields) fail(kind faultKind, name, problem string) {
	f.faults = append(f.faults, fault{kind, fmt.Errorf("%s%s: %s", f.path, name, problem)})
}

func (f *fields) requireObject() {
	if !f.object.isObject() && !f.object.isEmptyCollection() {
		f.faults = append(f.faults, fault{badShape, fmt.Errorf("%s must be a JSON object", cmp.Or(strings.TrimSuffix(f.path, "."), "it"))})
	}
}

// readTerms returns the fields that keys and organizations have in common.
func (f *fields) readTerms(key Hash) account.Terms {
	return account.Terms{Status: f.readStatus(), Tier: f.readTier(), Name: f.readName(key), Quota: f.readQuota(), RenewsOn: f.readRenewalDay()}
}

// readText returns a field that is a string or, as ids often are, a number; "" if it is empty.
func (f *fields) readText(kind faultKind, name string, v value) string {
	text := v.text()
	if text == "" && !v.isEmpty() {
		f.fail(kind, name, "must be a string")
	}
	return text
}

// hasStatus accepts fewer empty values than the other fields, because false or 0 may mean "not active".
func (f *fields) hasStatus() bool { return !f.status.isNull() && f.status != `""` }

// statuses has Sluice's own statuses, and those that billing systems commonly use. docs/customers.md lists them.
var statuses = map[string]policy.Status{
	"active": policy.Active, "trialing": policy.Active, "past_due": policy.Active,
	"revoked": policy.Revoked,

	"suspended": policy.Suspended, "canceled": policy.Suspended, "cancelled": policy.Suspended, "disabled": policy.Suspended,
	"inactive": policy.Suspended, "expired": policy.Suspended, "incomplete_expired": policy.Suspended, "unpaid": policy.Suspended,
	"paused": policy.Suspended, "incomplete": policy.Suspended, "deleted": policy.Suspended, "banned": policy.Suspended, "blocked": policy.Suspended,
}

// readStatus returns the field status, or Active if that is absent.
func (f *fields) readStatus() policy.Status {
	if !f.hasStatus() {
		return policy.Active
	}
	word := strings.ToLower(strings.TrimSpace(f.status.text()))
	if status, known := statuses[word]; known {
		return status
	}
	switch {
	case f.status == "true" || f.status == "false":
		word = string(f.status)
	case !policy.Showable(f.status.text()) || word == "":
		word = "this value"
	}
	f.fail(unknownStatus, "status", "Sluice doesn't know "+word+" as a status: return active, suspended or revoked instead")
	return policy.Unrecognized
}

// readTier returns the fields tier and limits as account.Terms has them, or "" if that is unusable.
func (f *fields) readTier() string {
	tier := f.readText(badTier, "tier", f.tier)
	switch {
	case len(tier) > limiter.MaxTierName || strings.Contains(tier, "="):
		f.fail(badTier, "tier", "must be the name of a tier in the policy: put limits in the limits field")
		return ""
	case tier == "":
		return f.readLimits()
	case f.limits.isEmpty():
	case tier == policy.OrganizationTier: // the limits would restrict the key further
		f.fail(badTier, "tier", "cannot be combined with limits: return only one of the two")
		return ""
	case !policy.IsCallLimits(f.limits.text()) || len(f.limits.text()) > limiter.MaxLimitsName:
		f.fail(adjusted, "limits", "must be text such as =600/1m;20, so only the tier applies")
	default:
		return policy.WithLimits(tier, f.limits.text())
	}
	return tier
}

func (f *fields) readLimits() string {
	limits := f.readText(badTier, "limits", f.limits)
	switch {
	case f.tier == "false" && limits == "": // the query for the tier may have failed, and the key would lose its own limits
		f.fail(badTier, "tier", "must be a string")
	case limits != "" && !policy.IsCallLimits(limits):
		f.fail(badTier, "limits", "must begin with an equals sign, as in =600/1m;20")
	case len(limits) > limiter.MaxLimitsName:
		f.fail(badTier, "limits", fmt.Sprintf("has %d bytes, must have at most %d", len(limits), limiter.MaxLimitsName))
	case !f.has(badTier):
		return limits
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
		f.fail(badRenewalDay, "renews_on", "must be a day of the month, from 1 to 31")
		return 0
	}
	return uint8(day)
}

// readName returns the field name in a form that logs and pages can show. Customers choose their
// names, so no name makes an entry invalid: that would let a customer keep an outdated entry.
func (f *fields) readName(key Hash) string {
	name := cleanName(f.readText(malformed, "name", f.name))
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
	id := f.readText(badShape, "id", f.id)
	switch {
	case id == "":
		f.fail(badShape, "id", "is required")
	case len(id) > MaxOrganizationID:
		f.fail(badShape, "id", fmt.Sprintf("has %d bytes, must have at most %d", len(id), MaxOrganizationID))
	case strings.ContainsFunc(id, isControl):
		f.fail(badShape, "id", "contains a control character")
	case hasKey(id, key) && sha256.Sum256([]byte(id)) == key:
		f.fail(badShape, "id", "must not be the API key, because it appears in logs: use the organization's own ID")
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
