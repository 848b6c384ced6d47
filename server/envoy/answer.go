package envoy

import (
	"context"
	"net/http"
	"slices"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/overten/sluice/server/decide"
)

// Answers of the rate limit service are encoded here, as protobuf would: its messages, with an allocation for each of their parts, took half
// of the time that an answer needs.

// describeRateLimit returns the generated description of the rate limit service with a handler that may return an encoded answer.
func describeRateLimit() *grpc.ServiceDesc {
	d := ratelimitv3.RateLimitService_ServiceDesc
	d.HandlerType = (*any)(nil)
	d.Methods = []grpc.MethodDesc{{
		MethodName: d.Methods[0].MethodName,
		Handler: func(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			s := srv.(*rateLimit)
			req := &rateLimitRequest{onlyMessage: s.Fields || s.Rules != nil && s.Rules() != nil}
			defer req.free()
			if err := decode(req); err != nil {
				return nil, err
			}
			switch {
			case req.err != nil:
				return nil, s.reportInvalid(ctx, req.err)
			case req.message != nil:
				return s.shouldRateLimit(ctx, req.message)
			}
			return s.limitOneKey(ctx, req)
		},
	}}
	return &d
}

// encodeAnswer returns a RateLimitResponse. A result is nil for a descriptor without a key.
func encodeAnswer(code ratelimitv3.RateLimitResponse_Code, results []*decide.Result, h http.Header, body []byte) mem.Buffer {
	b := appendNumber(make([]byte, 0, 256), 1, uint64(code))
	for _, d := range results {
		b = appendSmall(b, 2, func(b []byte) []byte {
			if d == nil {
				return appendNumber(b, 1, uint64(ratelimitv3.RateLimitResponse_OK))
			}
			return appendStatus(b, d)
		})
	}
	names := make([]string, 0, 8)
	for name := range h {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		b = appendHeader(b, name, h[name][0])
	}
	if len(body) > 0 {
		b = protowire.AppendBytes(protowire.AppendTag(b, 5, protowire.BytesType), body)
	}
	return mem.SliceBuffer(b)
}

// appendHeader appends a header to a RateLimitResponse.
func appendHeader[T string | []byte](b []byte, name string, value T) []byte {
	b = protowire.AppendTag(b, 3, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(protowire.SizeTag(1)+protowire.SizeBytes(len(name))+protowire.SizeTag(2)+protowire.SizeBytes(len(value))))
	b = protowire.AppendString(protowire.AppendTag(b, 1, protowire.BytesType), name)
	b = protowire.AppendVarint(protowire.AppendTag(b, 2, protowire.BytesType), uint64(len(value)))
	return append(b, value...)
}

// appendStatus appends the fields of a DescriptorStatus.
func appendStatus(b []byte, s *decide.Result) []byte {
	b = appendNumber(b, 1, uint64(limitCode(s.Allowed)))
	if s.Limit > 0 {
		b = appendSmall(b, 2, func(b []byte) []byte { return appendLimit(b, s) })
	}
	b = appendNumber(b, 3, uint64(s.Remaining))
	return appendSmall(b, 4, func(b []byte) []byte {
		return appendNumber(appendNumber(b, 1, uint64(s.Reset/time.Second)), 2, uint64(s.Reset%time.Second))
	})
}

func limitCode(allowed bool) ratelimitv3.RateLimitResponse_Code {
	if allowed {
		return ratelimitv3.RateLimitResponse_OK
	}
	return ratelimitv3.RateLimitResponse_OVER_LIMIT
}

// appendLimit appends the fields of a RateLimit.
func appendLimit(b []byte, s *decide.Result) []byte {
	b = appendNumber(b, 1, uint64(s.Limit))
	if s.Per == 0 {
		return b
	}
	unit, times := unitsOf(s.Per)
	b = appendNumber(b, 2, uint64(unit))
	if times > 1 {
		b = appendSmall(b, 4, func(b []byte) []byte { return appendNumber(b, 1, uint64(times)) })
	}
	return b
}

// unitsOf returns the length of a window as a number of days, hours, minutes or seconds, in the largest unit that
// divides it. If no unit divides the length, the unit is UNKNOWN.
func unitsOf(per time.Duration) (_ ratelimitv3.RateLimitResponse_RateLimit_Unit, times uint32) {
	for _, u := range [...]struct {
		length time.Duration
		unit   ratelimitv3.RateLimitResponse_RateLimit_Unit
	}{
		{24 * time.Hour, ratelimitv3.RateLimitResponse_RateLimit_DAY},
		{time.Hour, ratelimitv3.RateLimitResponse_RateLimit_HOUR},
		{time.Minute, ratelimitv3.RateLimitResponse_RateLimit_MINUTE},
		{time.Second, ratelimitv3.RateLimitResponse_RateLimit_SECOND},
	} {
		if per > 0 && per%u.length == 0 {
			return u.unit, uint32(per / u.length)
		}
	}
	return ratelimitv3.RateLimitResponse_RateLimit_UNKNOWN, 0
}

// appendNumber appends a field. As in protobuf it leaves out a 0.
func appendNumber(b []byte, number protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), v)
}

// appendSmall appends a field that is a message of fewer than 128 bytes. appendBody appends the message's fields.
func appendSmall(b []byte, number protowire.Number, appendBody func([]byte) []byte) []byte {
	b = append(protowire.AppendTag(b, number, protowire.BytesType), 0)
	at := len(b)
	b = appendBody(b)
	b[at-1] = byte(len(b) - at)
	return b
}
