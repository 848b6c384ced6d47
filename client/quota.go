package client

import (
	"iter"
	"maps"
	"strconv"
	"strings"
)

// maxQuota is the length of the longest CheckRequest.Quota, in bytes.
const maxQuota = 8 << 10

// quotaLimits yields the names and limits in a CheckRequest.Quota. A limit that is not a number
// becomes 0, which nodes reject.
func quotaLimits(quota string) iter.Seq2[string, uint32] {
	return func(yield func(string, uint32) bool) {
		for rest := quota; rest != ""; {
			var pair string
			pair, rest, _ = strings.Cut(rest, ",")
			name, digits, _ := strings.Cut(pair, "=")
			limit, _ := strconv.ParseUint(digits, 10, 32)
			if !yield(name, uint32(limit)) {
				return
			}
		}
	}
}

// quotaProto returns a CheckRequest.Quota as the field of a message.
func quotaProto(quota string) map[string]uint32 {
	if quota == "" {
		return nil
	}
	return maps.Collect(quotaLimits(quota))
}
