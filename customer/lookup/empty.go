package lookup

import (
	"strings"

	"github.com/overten/sluice/customer/policy"
)

// Many frameworks don't write null for "no value". This file says what counts as none. Where an empty
// value could also be a restriction, as in "status": false or "limits": 0, the entry stays invalid.

// isEmpty reports whether v is missing or null, "" (Go, Rails, Django), false (PHP), or an empty
// collection (PHP and Lua can't tell [] from {}). 0 is not empty, because it can be a name or an ID.
func (v value) isEmpty() bool {
	return v.isNull() || v == `""` || v == "false" || v.isEmptyCollection()
}

// isNoKey reports whether an entry says that there is no such key. PHP's database functions return
// false for a missing row. {} and [] are entries without a tier, which are invalid: the row may exist.
func (v value) isNoKey() bool { return v.isNull() || v == "false" }

// zeroDepth is how many levels of objects isZero looks into. The limit keeps its time linear.
const zeroDepth = 3

// isZero reports whether v is empty, or is what Go or protobuf writes for a variable that was never
// set: 0, "0" for a 64-bit integer, the nil UUID, the zero time, or an object with only such values.
func (v value) isZero(depth int) bool {
	if v.isObject() && depth > 0 {
		nonzero := make(map[string]bool)
		for name, member := range v.members() {
			if member.isZero(depth - 1) {
				delete(nonzero, name) // the last member of a name counts
			} else {
				nonzero[name] = true
			}
		}
		return len(nonzero) == 0
	}
	text := v.text()
	return v.isEmpty() || text == "0001-01-01T00:00:00Z" || strings.HasPrefix(text, "0") && strings.Trim(text, "0.-") == ""
}

// isNoOrganization reports whether an entry's organization only stands in for a missing one, as the
// result of a LEFT JOIN or the zero value of a struct does.
func (f *fields) isNoOrganization(p *policy.Policy) bool {
	if !f.id.isZero(0) || !f.object.isZero(zeroDepth) {
		return false
	}
	// 0 is a real ID if the policy has limits for that organization.
	_, listed := p.Organization(f.id.text())
	_, hasTier := p.Tier(f.tier.text())
	return f.id.isEmpty() || !listed && !hasTier
}
