package ask

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A protocol is a method of gRPC that decides for keys.
type protocol struct {
	method  string                               // its full name
	request func(b []byte, keys []string) []byte // appends a request for one unit of each key
	denied  func(b []byte, n int) (int, error)   // counts the denials in the answer to a request for n keys
}

// raw is the option of calls whose messages are bytes.
var raw = grpc.ForceCodecV2(Raw{})

// over returns an Asker that makes one call over conn for all its keys.
func (p protocol) over(conn *grpc.ClientConn) Asker {
	var request []byte
	return func(ctx context.Context, keys []string) (int, error) {
		request = p.request(request[:0], keys)
		var answer []byte
		if err := conn.Invoke(ctx, p.method, request, &answer, raw); err != nil {
			request = nil // gRPC may still read it
			return 0, err
		}
		return p.denied(answer, len(keys))
	}
}

// Metered is the tier whose checks also take 100 of the meter tokens, and 1 of the meter search.
const Metered = "metered"

// Two tiers that add a quota to a window of a minute: as a calendar window, and as a meter of 30 days.
const (
	Monthly = "monthly"
	Quota   = "quota"
)

// HasFurtherCounts reports whether the tier has meters or calendar windows, which an earlier build may not know.
func HasFurtherCounts(tier string) bool { return tier == Metered || tier == Monthly || tier == Quota }

// besidesKey returns the fields of a CheckRequest in tier, but for its key.
func besidesKey(tier string) []byte {
	b := text(nil, 2, tier)
	switch tier {
	case Quota:
		b = text(b, 6, string(number(text(nil, 1, "quota"), 2, 1)))
	case Metered:
		b = text(b, 6, string(number(text(nil, 1, "search"), 2, 1)))
		b = text(b, 6, string(number(text(nil, 1, "tokens"), 2, 100)))
	}
	return b
}

// check returns sluice.v1's Check, which takes one key.
func check(tier string) protocol {
	rest := besidesKey(tier)
	return protocol{
		method:  sluicev1.RateLimiterService_Check_FullMethodName,
		request: func(b []byte, keys []string) []byte { return append(text(b, 1, keys[0]), rest...) },
		denied: func(b []byte, _ int) (int, error) {
			denied, err := checkResult(b)
			if denied {
				return 1, err
			}
			return 0, err
		},
	}
}

// checkBatch returns sluice.v1's CheckBatch.
func checkBatch(tier string) protocol {
	return protocol{
		method:  sluicev1.RateLimiterService_CheckBatch_FullMethodName,
		request: func(b []byte, keys []string) []byte { return appendChecks(b, 1, keys, tier) },
		denied:  func(b []byte, n int) (int, error) { return denials(b, 1, n, checkResult) },
	}
}

// appendChecks appends a CheckRequest for each key, as the repeated field with the number field.
func appendChecks(b []byte, field protowire.Number, keys []string, tier string) []byte {
	rest := besidesKey(tier)
	for _, key := range keys {
		b = append(text(head(b, field, size(len(key))+len(rest)), 1, key), rest...)
	}
	return b
}

// checkResult reads a CheckResponse or a CheckResult: both have the decision in field 1. A
// decision says first whether it allows.
func checkResult(b []byte) (denied bool, err error) {
	var decision []byte
	if err := each(b, func(at protowire.Number, _ uint64, bytes []byte) {
		if at == 1 {
			decision = bytes
		}
	}); err != nil {
		return false, err
	}
	if len(decision) == 0 {
		return false, errors.New("a check was not decided")
	}
	return decision[0] != 1<<3, nil
}

// gubernator returns GetRateLimits of Gubernator. It has no sliding window: it counts by token bucket.
func gubernator() protocol {
	const name = "bench"
	return protocol{
		method: "/pb.gubernator.V1/GetRateLimits",
		request: func(b []byte, keys []string) []byte {
			for _, key := range keys {
				n := size(len(name)) + size(len(key)) + 2 + 1 + protowire.SizeVarint(Limit) + 1 + protowire.SizeVarint(60_000)
				b = text(text(head(b, 1, n), 1, name), 2, key)
				b = number(number(number(b, 3, 1), 4, Limit), 5, 60_000)
			}
			return b
		},
		denied: func(b []byte, n int) (int, error) {
			return denials(b, 1, n, func(result []byte) (denied bool, err error) {
				read := each(result, func(at protowire.Number, varint uint64, bytes []byte) {
					switch at {
					case 1:
						denied = varint == 1
					case 5:
						err = errors.New("gubernator: " + string(bytes))
					}
				})
				return denied, errors.Join(read, err)
			})
		},
	}
}

// GubernatorKnows returns an error unless the node of Gubernator at address knows so many nodes, itself included.
func GubernatorKnows(ctx context.Context, address string, nodes int) error {
	conn, err := Dial(address)
	if err != nil {
		return err
	}
	defer conn.Close()
	var answer []byte
	if err := conn.Invoke(ctx, "/pb.gubernator.V1/HealthCheck", []byte{}, &answer, raw); err != nil {
		return err
	}
	known := 0
	err = each(answer, func(at protowire.Number, varint uint64, _ []byte) {
		if at == 3 { // peer_count
			known = int(varint)
		}
	})
	if err == nil && known != nodes {
		err = fmt.Errorf("gubernator at %s knows %d of %d nodes", address, known, nodes)
	}
	return err
}

// envoy returns ShouldRateLimit, as Envoy asks envoyproxy/ratelimit: a descriptor for each key.
func envoy() protocol {
	const domain, entry = "bench", "api_key"
	return protocol{
		method: "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit",
		request: func(b []byte, keys []string) []byte {
			b = text(b, 1, domain)
			for _, key := range keys {
				n := size(len(entry)) + size(len(key))
				b = text(text(head(head(b, 2, size(n)), 1, n), 1, entry), 2, key)
			}
			return b
		},
		denied: func(b []byte, n int) (int, error) {
			return denials(b, 2, n, func(result []byte) (denied bool, err error) {
				limited := false
				err = each(result, func(at protowire.Number, varint uint64, bytes []byte) {
					switch at {
					case 1:
						denied = varint == 2
					case 2:
						limited = true
					}
				})
				if err == nil && !limited {
					err = errors.New("a descriptor has no limit: its configuration was not read")
				}
				return denied, err
			})
		},
	}
}
