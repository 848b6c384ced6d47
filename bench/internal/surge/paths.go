package surge

import (
	"fmt"
	"strconv"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/overten/sluice/bench/internal/wire"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A Path is the API that a surge calls.
type Path string

// The paths.
const (
	Check     Path = "check"
	Acquire   Path = "acquire"   // its leases are never released, and expire after a second
	Ratelimit Path = "ratelimit" // Envoy's rate limit service
	Auth      Path = "auth"      // GET /v1/auth
)

func (p Path) validate() error {
	switch p {
	case Check, Acquire, Ratelimit, Auth:
		return nil
	}
	return fmt.Errorf("unknown path %q: use check, acquire, ratelimit or auth", p)
}

// call returns a call that takes one unit of the key's limit. serial is unique for the key.
func (p Path) call(key string, serial int, deadline time.Time) wire.Call {
	call := wire.Call{Deadline: deadline}
	switch p {
	case Check:
		call.Method = sluicev1.RateLimiterService_Check_FullMethodName
		call.Request = &sluicev1.CheckRequest{Key: key}
	case Acquire:
		call.Method = sluicev1.RateLimiterService_Acquire_FullMethodName
		call.Request = &sluicev1.AcquireRequest{Key: key, RunId: strconv.Itoa(serial), TtlMs: 1000, RequestCost: new(uint32(1))}
	case Ratelimit:
		entries := []*commonv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: key}}
		call.Method = ratelimitv3.RateLimitService_ShouldRateLimit_FullMethodName
		call.Request = &ratelimitv3.RateLimitRequest{Domain: "bench", Descriptors: []*commonv3.RateLimitDescriptor{{Entries: entries}}}
	case Auth:
		call.Method, call.Key = "/v1/auth", key
	}
	return call
}
