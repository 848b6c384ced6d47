package lookup

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

var errNoKeys = errors.New(`the response must be a JSON object such as {"keys": {}}`)

// An outcome is what a response says about one key. The zero outcome means that there is no such key.
type outcome struct {
	record  record
	invalid error // what is wrong with the entry; the record doesn't exist then
}

// decodeKeys reads the response to a lookup.
func decodeKeys(body []byte, p *policy.Policy) (map[Hash]outcome, error) {
	entries, err := parseResponse(body)
	outcomes := make(map[Hash]outcome, len(entries))
	for hash, entry := range entries {
		r, _, invalid := parseEntry(entry, hash, p)
		outcomes[hash] = outcome{r, invalid}
	}
	return outcomes, err
}

// decodeReports is decodeKeys for operators. It returns a report for each of the hashes.
func decodeReports(body []byte, p *policy.Policy, hashes []Hash) ([]Report, error) {
	entries, err := parseResponse(body)
	if err != nil {
		return nil, err
	}
	reports := make([]Report, len(hashes))
	for i, hash := range hashes {
		r, ignored, invalid := parseEntry(entries[hash], hash, p)
		reports[i] = Report{Invalid: invalid, Ignored: ignored}
		if r.exists() {
			reports[i].Answer, _ = r.resolve(p) // parseEntry has tried it
		} else if invalid == nil {
			reports[i].Answer = unknownKey
		}
	}
	return reports, nil
}

// A page is a response of the feed of changes.
type page struct {
	keys   map[Hash]outcome
	cursor string // empty if the response has none
}

// decodePage reads a response of the feed.
func decodePage(body []byte, p *policy.Policy) (page, error) {
	var top struct{ Cursor string }
	if err := json.Unmarshal(body, &top); err != nil {
		return page{}, errors.New(`the response must be a JSON object such as {"keys": {}, "cursor": "17"}`)
	}
	keys, err := decodeKeys(body, p)
	return page{keys, top.Cursor}, err
}

// parseResponse returns the entries of a response by their hashes, still encoded. No error quotes
// the response, which may have secrets in it.
func parseResponse(body []byte) (map[Hash]json.RawMessage, error) {
	var top map[string]json.RawMessage
	if json.Unmarshal(bytes.TrimPrefix(body, []byte("\ufeff")), &top) != nil || top["keys"] == nil {
		return nil, errNoKeys // taking it for "no such keys" would lock out every customer
	}
	// For no rows, SQL's JSON functions give null, and PHP gives [].
	var entries map[string]json.RawMessage
	var list []json.RawMessage
	if json.Unmarshal(top["keys"], &entries) != nil && (json.Unmarshal(top["keys"], &list) != nil || len(list) > 0) {
		return nil, errors.New("the response's keys field must be an object that maps each hash to its entry")
	}
	byHash := make(map[Hash]json.RawMessage, len(entries))
	for digits, entry := range entries {
		if hash, err := hex.DecodeString(digits); err == nil && len(hash) == sha256.Size {
			byHash[Hash(hash)] = entry
		}
	}
	if len(byHash) == 0 && len(entries) > 0 {
		return nil, errors.New("the names in the response's keys field must be the hashes from the request (64 hex digits each)")
	}
	return byHash, nil
}

// A fields is a JSON object that is being read. It keeps the first problem.
type fields struct {
	values map[string]json.RawMessage // those that weren't read yet
	path   string                     // "" or "organization."
	err    error
}

func isNull(value json.RawMessage) bool { return value == nil || string(value) == "null" }

func readFields(object json.RawMessage, path string) *fields {
	f := &fields{path: path}
	if !isNull(object) && json.Unmarshal(object, &f.values) != nil {
		f.err = fmt.Errorf("%s must be a JSON object", cmp.Or(strings.TrimSuffix(path, "."), "it"))
	}
	return f
}

// isEmpty reports whether all values are null, as a LEFT JOIN without a match gives them.
func (f *fields) isEmpty() bool {
	maps.DeleteFunc(f.values, func(_ string, value json.RawMessage) bool { return isNull(value) })
	return len(f.values) == 0
}

func (f *fields) fail(name, problem string) {
	if f.err == nil {
		f.err = fmt.Errorf("%s%s: %s", f.path, name, problem)
	}
}

func (f *fields) take(name string) json.RawMessage {
	value := f.values[name]
	delete(f.values, name)
	return value
}

// text returns a field that is a string or, as ids often are, a number; "" if it is absent or null.
func (f *fields) text(name string) string {
	value := f.take(name)
	var text string
	var number json.Number
	switch {
	case isNull(value), json.Unmarshal(value, &text) == nil:
		return text
	case json.Unmarshal(value, &number) == nil:
		return number.String()
	}
	f.fail(name, "must be a string")
	return ""
}

func (f *fields) status() policy.Status {
	text := f.text("status")
	for _, s := range []policy.Status{policy.Active, policy.Suspended, policy.Revoked} {
		if strings.EqualFold(text, s.String()) {
			return s
		}
	}
	if text != "" {
		f.fail("status", "must be active, suspended or revoked")
	}
	return policy.Active
}

// tier returns the field tier or the field limits.
func (f *fields) tier() string {
	tier, limits := f.text("tier"), f.text("limits")
	switch {
	case tier != "" && limits != "":
		f.fail("tier", "cannot be combined with limits: return only one of the two")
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

// renewalDay returns the field renews_on, or 0 if it is absent. SQL's date functions give a day as 7,
// 7.0 or "07", so all of these are accepted.
func (f *fields) renewalDay() uint8 {
	value := f.take("renews_on")
	if isNull(value) {
		return 0
	}
	day, err := strconv.ParseFloat(strings.Trim(string(value), `"`), 64)
	if err != nil || day != math.Trunc(day) || day < 1 || day > limiter.MaxRenewalDay {
		f.fail("renews_on", "must be a day of the month, from 1 to 31")
		return 0
	}
	return uint8(day)
}

// name returns the field name in a form that logs and pages can show. Customers choose their names,
// so no name makes an entry invalid: that would let a customer keep an outdated entry.
func (f *fields) name(key Hash) string {
	name := policy.CleanName(strings.Map(func(r rune) rune {
		if isControl(r) {
			return ' '
		}
		return r
	}, f.text("name")))
	if hasKey(name, key) {
		return ""
	}
	if utf8.RuneCountInString(name) > policy.MaxName {
		return policy.CleanName(string([]rune(name)[:policy.MaxName]))
	}
	return name
}

// id returns an organization's id.
func (f *fields) id(key Hash) string {
	id := f.text("id")
	switch {
	case id == "":
		f.fail("id", "is required")
	case len(id) > MaxOrganizationID:
		f.fail("id", fmt.Sprintf("has %d bytes, must have at most %d", len(id), MaxOrganizationID))
	case strings.ContainsFunc(id, isControl):
		f.fail("id", "contains a control character")
	case sha256.Sum256([]byte(id)) == key && hasKey(id, key):
		f.fail("id", "must not be the API key, because it appears in logs: use the organization's own ID")
	default:
		return id
	}
	return ""
}

// MaxOrganizationID is the length of the longest id of an organization, in bytes.
const MaxOrganizationID = 200

func isControl(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Bidi_Control) }

func hasKey(text string, key Hash) bool {
	return policy.HasKey(text, func(word string) bool { return sha256.Sum256([]byte(word)) == key })
}

// unread returns the paths of the fields that weren't read, except those that may be secrets.
func (f *fields) unread() (paths []string) {
	for _, name := range slices.Sorted(maps.Keys(f.values)) {
		if policy.Showable(name) {
			paths = append(paths, f.path+name)
		}
	}
	return paths
}

// parseEntry reads the entry about a key. The record doesn't exist if the entry is missing or null,
// or invalid under the policy p. ignored lists the fields that mean nothing here.
//
// An entry that suspends or revokes its key is never invalid, whatever else is wrong with it.
func parseEntry(entry json.RawMessage, key Hash, p *policy.Policy) (r record, ignored []string, err error) {
	if isNull(entry) {
		return record{}, nil, nil
	}
	var all [texts]string
	own := readFields(entry, "")
	status, organizationStatus := own.status(), policy.Active
	all[tierText], all[nameText] = own.tier(), own.name(key)
	renewsOn, organizationRenewsOn := own.renewalDay(), uint8(0)
	shared := readFields(own.take("organization"), "organization.")
	if !shared.isEmpty() {
		organizationStatus, organizationRenewsOn = shared.status(), shared.renewalDay()
		all[organizationText], all[organizationTierText], all[organizationNameText] = shared.id(key), shared.tier(), shared.name(key)
	}
	ignored = append(own.unread(), shared.unread()...)
	status = status.Within(organizationStatus)
	if err := cmp.Or(own.err, shared.err); err != nil && status == policy.Active {
		return record{}, ignored, err
	}
	if _, err := tierOf(p, all[organizationTierText], 0); status != policy.Active && (err != nil || shared.err != nil) {
		all[organizationTierText] = "" // so that calls about the organization don't rely on this entry
	}
	r = newRecord(all, status, organizationStatus)
	r.renewsOn, r.organizationRenewsOn = renewsOn, organizationRenewsOn
	if _, err := r.resolve(p); err != nil {
		return record{}, ignored, err
	}
	return r, ignored, nil
}
