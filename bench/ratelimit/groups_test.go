//go:build ratelimit

package ratelimit

import (
	"fmt"
	"slices"

	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
)

// groups returns all requests of the files that each version takes. Units below a day have one request for each value: the original forgets
// what it has counted when a unit ends.
func groups() []group {
	const hour, day, year = typev3.RateLimitUnit_HOUR, typev3.RateLimitUnit_DAY, typev3.RateLimitUnit_YEAR
	user := func(n int) string { return fmt.Sprintf("user=u%d, tokens=", n) }
	return []group{
		{"which rule counts", "shop", matching()},
		{"short units", "shop", slices.Concat(times(1, of("second=a"), of("minute=a"), of("hour=a")), with(9, of("second=b"), of("minute=b"), of("hour=b")), with(10, of("second=c"), of("minute=c"), of("hour=c")))},
		{"a domain that no file has", "other", slices.Concat(
			times(3, of("path=/")),
			but(domainRow, "OK; OK 10 a MINUTE, 9 remain", times(1, of("api_key=sk_live_compare"))),
			but(domainRow, "error", times(1, limited(1, day, "path=/"))),
		)},
		{"no domain", "", times(1, of("path=/"))},
		{"requests without something", "shop", slices.Concat(times(1), times(1, of("")), times(2, of(""), of("path=/without")), times(1, of("=")), times(1, of("path=/without, =")))},
		{"several descriptors", "shop", times(7, of("path=/several"), of("plan=free, user=several"), of("none="), of("plan=free, user=root"))},
		{"a descriptor twice", "shop", times(4, of("path=/twice"), of("path=/twice"))},
		{"share_threshold", "shop", slices.Concat(times(2, of("file=images/a")), times(2, of("file=images/b")), times(4, of("file=images/c")), times(2, of("file=texts/a")))},
		{"replaces", "shop", slices.Concat(
			times(4, of("read="), of("special=")), times(3, of("read=")), times(3, of("read="), of("special=")), times(2, of("read="), of("unlimited=")),
			times(2, of("replaced="), of("special=a"), of("read=a")), times(2, of("exempt="), of("replaced="), of("read=a")), times(5, of("replaced="), of("read=a"), of("read=b")),
		)},
		{"shadow_mode", "shop", slices.Concat(times(5, of("trial=a")), times(3, of("trial=a"), of("path=/trial")), with(2, of("trial=b")), with(3, of("trial=c")))},
		{"hits of the request", "shop", slices.Concat(with(2, of("path=/hits1")), with(0, of("path=/hits1")), with(2, of("path=/hits1")), with(1, of("path=/hits1")), with(9, of("path=/hits2")))},
		{"hits of a descriptor", "shop", slices.Concat(
			with(5, hits(2, "path=/hits3"), of("path=/hits4")), with(5, hits(0, "path=/hits3")), times(1, hits(3, "path=/hits3")), but(lookRow, "OVER_LIMIT", times(2, hits(0, "path=/hits3"))), times(2, hits(1, "path=/hits3")),
			times(1, hits(0, "plan=free, user=banned0")), times(1, hits(0, "plan=free, user=root")), times(1, hits(6_000_000_000, "path=/hits5")),
		)},
		{"limits in the request", "shop", slices.Concat(
			times(4, limited(3, day, "path=/own")), times(3, limited(2, day, "none=x, user=y")), times(2, limited(0, hour, "none=x")),
			times(2, limited(7, typev3.RateLimitUnit_MONTH, "plan=free, user=root")), times(3, limited(1, day, "trial=own")), times(2, limited(2, day, "read=own"), of("special=own")),
			times(2, limited(2, day, "path=/units"), limited(3, typev3.RateLimitUnit_MONTH, "path=/units")), times(3, of("path=/units")),
			times(3, limited(2, year, "path=/own")),
		)},
		{"charges", "llm", slices.Concat(
			times(1, hits(0, user(1))), times(1, hits(60, user(1))), times(1, hits(40, user(1))), times(1, hits(0, user(1))), times(1, hits(30, user(1))), times(2, hits(0, user(1))), times(5, hits(25, user(2))), times(2, hits(0, user(2))),
		)},
		{"refused requests", "shop", slices.Concat(
			with(3, of("special=part")), with(3, of("special=part")), but(refusedRow, "OK; OK 5 a DAY special, 1 remain", with(1, of("special=part"))),
			times(6, of("path=/look")), times(1, hits(0, "path=/look")),
		)},
		{"budgets", "shop", slices.Concat(
			times(1, hits(0, "path=/budget")), times(2, hits(3, "path=/budget")), times(1, hits(0, "path=/budget")), times(1, of("path=/budget")),
		)},
		{"negative hits", "llm", slices.Concat(times(1, hits(60, user(3))), but(negativeRow, "OK; OK 100 a DAY, 60 remain", times(1, hits(-20, user(3)))))},
		{"large limits", "shop", slices.Concat(
			times(1, hits(1_000_000_000, "month=large")), but(largeRow, "OK; OK 4294967295 a MONTH, 3294967295 remain", times(4, hits(1_000_000_000, "month=large"))),
		)},
	}
}

// newestGroups returns the requests of files that only the newest source takes.
func newestGroups() []group {
	small, large, hard, labeled := of("small="), of("large="), of("hard="), of("labeled=x")
	return []group{
		{"wildcards anywhere", "newest", slices.Concat(
			times(3, of("path=/api/1/items/2/price")), times(2, of("path=/api/1/items/3/price")), times(2, of("path=/api/items/price")), times(2, of("path=/x/admin")), times(2, of("path=/api/1/items/2/admin")), times(1, of("path=/admin/x")),
			times(2, of("path=/shared/1/x")), times(2, of("path=/shared/2/x")), times(1, of("path=/shared/x")),
		)},
		{"quota_mode and metadata", "newest", slices.Concat(times(3, small, large),
			times(1, large), times(2, small, large), times(1, small, hard), times(6, hard), times(1, small, large, hard),
			times(3, of("quiet=")), times(2, of("quiet="), of("free=")),
			but(metadataRow, `OK; OK 9 a DAY, 8 remain; RateLimit-Limit: 9; RateLimit-Remaining: 8; RateLimit-Reset: some time; metadata: {"tier":3}`, times(1, labeled)),
		)},
	}
}

// togetherGroups returns requests for services that count a refused request on no rule, and merge the files of a domain.
func togetherGroups() []group {
	return []group{
		{"together", "shop", slices.Concat(
			times(3, of("path=/cart/pay"), of("path=/a")), times(2, of("path=/a")), times(2, of("path=/a"), of("plan=free, user=a")), times(3, of("plan=free, user=a")),
		)},
		{"a domain in two files", "shop", times(3, of("merged="), of("merged=, path=/"), of("path=/merged"))},
	}
}
