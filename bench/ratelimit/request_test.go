//go:build ratelimit

package ratelimit

import (
	"strings"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// A group is a sequence of requests about one thing.
type group struct {
	name     string
	domain   string
	requests []request
}

// A request is one that both services are asked.
type request struct {
	*ratelimitv3.RateLimitRequest
	// differs is the row of the table in docs/envoy-gateway.md that says why the answers differ, and sluice is how that of Sluice then begins. "":
	// they are the same.
	differs, sluice string
}

// The rows of that table that requests show.
const (
	refusedRow  = "Denied requests"
	severalRow  = "Headers when several rules deny a request"
	lookRow     = "`hits_addend: 0` when usage is exactly at the limit"
	negativeRow = "Negative hits (`is_negative_hits`)"
	largeRow    = "`requests_per_unit` above 1,000,000,000"
	domainRow   = "Domains that have no rules"
	metadataRow = "Dynamic metadata"
)

// but says that Sluice answers these requests otherwise.
func but(row, sluice string, all []request) []request {
	for i := range all {
		all[i].differs, all[i].sluice = row, sluice
	}
	return all
}

// of returns a descriptor: its entries as "key=value, key=value".
func of(entries string) *commonv3.RateLimitDescriptor {
	d := new(commonv3.RateLimitDescriptor)
	if entries == "" {
		return d
	}
	for e := range strings.SplitSeq(entries, ", ") {
		key, value, _ := strings.Cut(e, "=")
		d.Entries = append(d.Entries, &commonv3.RateLimitDescriptor_Entry{Key: key, Value: value})
	}
	return d
}

// hits returns a descriptor with hits of its own. Fewer than 0 are negative hits.
func hits(n int, entries string) *commonv3.RateLimitDescriptor {
	d := of(entries)
	d.HitsAddend, d.IsNegativeHits = wrapperspb.UInt64(uint64(max(n, -n))), n < 0
	return d
}

// limited returns a descriptor that brings its limit.
func limited(limit uint32, unit typev3.RateLimitUnit, entries string) *commonv3.RateLimitDescriptor {
	d := of(entries)
	d.Limit = &commonv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: limit, Unit: unit}
	return d
}

// times returns so many requests with these descriptors.
func times(n int, descriptors ...*commonv3.RateLimitDescriptor) (all []request) {
	for range n {
		all = append(all, with(0, descriptors...)...)
	}
	return all
}

// with returns a request with hits for all its descriptors.
func with(hits uint32, descriptors ...*commonv3.RateLimitDescriptor) []request {
	return []request{{RateLimitRequest: &ratelimitv3.RateLimitRequest{Descriptors: descriptors, HitsAddend: hits}}}
}

// matching returns requests for all that a descriptor can match, a few of each, so that shared and separate counts show.
func matching() (all []request) {
	for _, entries := range []string{
		"path=/cart/pay", "path=/cart/a", "path=/cart/b", "path=/cart/", "path=/cart", "path=/catalog", "path=/", "path=", "path", "path=/CART/pay", "Path=/cart/pay", "path=/cart/*",
		"plan=free", "plan=pro", "plan=free, user=a", "plan=free, user=b", "plan=free, user=root", "plan=free, user=banned", "plan=pro, user=a",
		"plan=pro, user=banned", "plan=pro, user=a, path=/", "plan=free, user=a, path=/", "user=a", "user=a, plan=free", "month=x",
		"nothing=x", "nothing=x, path=/", "none=x", "plan_free=x", "plan_free=", "unlimited=",
		"code=404", "code=yes", "code=true", "code=07, user=ab", "code=07, user=b", "code=7, user=ab",
	} {
		all = append(all, times(6, of(entries))...)
	}
	return all
}
