package lookup

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

var errQuotaOnMember = errors.New("quota: this key has only its organization's limits: put the quota on the organization")

// readQuota returns the field quota. Whether the tier has its windows depends on the policy, so
// record.resolve checks that.
func (f *fields) readQuota() limiter.Quota {
	if f.quota.isEmpty() {
		return limiter.Quota{}
	}
	if !f.quota.isObject() {
		f.fail("quota", `must be a JSON object such as {"requests": 150000}`)
		return limiter.Quota{}
	}
	values, limits := maps.Collect(f.quota.members()), make(map[string]uint32)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if values[name].isEmpty() {
			continue
		}
		limit, err := strconv.ParseFloat(values[name].text(), 64)
		if err != nil || limit != math.Trunc(limit) || limit < 1 || limit > limiter.MaxLimit {
			f.fail(policy.QuotaField(name), fmt.Sprintf("must be a whole number from 1 to %d, or null for the tier's limit", limiter.MaxLimit))
			return limiter.Quota{}
		}
		limits[name] = uint32(limit)
	}
	quota, err := limiter.NewQuota(limits)
	switch {
	case err != nil:
		f.fail("quota", err.Error())
	case len(limits) > 0 && !f.limits.isEmpty():
		f.fail("quota", "cannot be combined with limits: use a tier that has a calendar_month window")
		return limiter.Quota{}
	}
	return quota
}

// withQuota applies the quota that a record has as text. With an error it returns the tier as it is,
// which operators still see for a suspended customer.
func withQuota(tier *limiter.Tier, text string) (*limiter.Tier, error) {
	if text == "" {
		return tier, nil
	}
	quota, _ := limiter.ParseQuota(text) // Quota.String wrote it
	applied, err := policy.ApplyQuota(tier, quota)
	if err != nil {
		return tier, err
	}
	return applied, nil
}
