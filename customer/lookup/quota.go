package lookup

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// readQuota returns the usable limits of the field quota. Whether the tier has their windows depends on
// the policy, which may change.
func (f *fields) readQuota() (quota limiter.Quota) {
	if f.quota.isEmpty() {
		return quota
	}
	if !f.quota.isObject() {
		f.fail(malformed, "quota", `must be a JSON object such as {"requests": 150000}`)
		return quota
	}
	values, limits := maps.Collect(f.quota.members()), make(map[string]uint32)
	maps.DeleteFunc(values, func(_ string, v value) bool { return v.isEmpty() })
	if most := limiter.MaxTierMeters + 1; len(values) > most {
		f.fail(malformed, "quota", fmt.Sprintf("has %d limits, must have at most %d", len(values), most))
		return quota
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		limit, ok := f.readQuotaLimit(name, values[name])
		if !ok {
			continue
		}
		limits[name] = limit
		if more, err := limiter.NewQuota(limits); err == nil {
			quota = more
		} else {
			f.fail(malformed, "quota", err.Error())
			delete(limits, name)
		}
	}
	return quota
}

var validQuotaLimit = fmt.Sprintf("must be a whole number from 1 to %d, or null for the tier's limit", limiter.MaxLimit)

// readQuotaLimit returns the limit that is nearest to v. A negative number is unusable, because it may
// mean "unlimited" as well as "overdrawn".
func (f *fields) readQuotaLimit(name string, v value) (uint32, bool) {
	number, err := strconv.ParseFloat(v.text(), 64)
	if err != nil && !errors.Is(err, strconv.ErrRange) || math.IsNaN(number) || number < 0 {
		f.fail(malformed, policy.QuotaField(name), validQuotaLimit)
		return 0, false
	}
	limit := min(max(math.Trunc(number), 1), limiter.MaxLimit)
	if limit != number {
		f.fail(adjusted, policy.QuotaField(name), fmt.Sprintf("counts as %.0f, because it %s", limit, validQuotaLimit))
	}
	return uint32(limit), true
}
