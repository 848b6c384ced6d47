package client

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// The messages of CheckStream are written and read by hand, with the same bytes as protobuf's generated code: tests
// compare them. Requests have API keys, and generated code would copy those. Of the responses only the parts that come
// with each decision are read by hand, which saves 6 % of the client's CPU with 256 callers and 12 % with 1,024 (bench,
// scenario client).

// A streamRequest is a CheckStreamRequest.
type streamRequest struct {
	sequence  uint64
	timeoutMs uint32
	checks    []streamCheck
	calls     []streamCall // only without checks
}

// A streamCheck is a check on its way to a node.
type streamCheck struct {
	CheckRequest
	requestID      string // see WithRequestID; "" if there is none
	idempotencyKey idempotencyKey
}

// append appends m, as a protobuf CheckStreamRequest, to b and returns the result.
func (m *streamRequest) append(b []byte) []byte {
	b = appendUint(b, 1, m.sequence)
	b = appendUint(b, 2, uint64(m.timeoutMs))
	for i := range m.checks {
		check := &m.checks[i]
		b = protowire.AppendTag(b, 3, protowire.BytesType)
		b = protowire.AppendVarint(b, uint64(check.size()))
		b = check.append(b)
	}
	b = appendUint(b, 4, 1) // skip_lookup_wait: see lookup.go
	for i := range m.calls {
		b = m.calls[i].append(b)
	}
	return b
}

// maxSize returns a number of bytes that is enough for the message.
func (m *streamRequest) maxSize() int {
	n := 2*(1+protowire.SizeVarint(1<<63)) + 2
	for i := range m.checks {
		n += 1 + protowire.SizeBytes(m.checks[i].size())
	}
	for i := range m.calls {
		n += 1 + protowire.SizeBytes(m.calls[i].size())
	}
	return n
}

// size returns the exact number of bytes that append adds. That is without the tag and the length that precede a check in a
// message.
func (r *streamCheck) size() (n int) {
	if r.Key != "" {
		n += 1 + protowire.SizeBytes(len(r.Key))
	}
	if tier := r.tier(); tier != "" {
		n += 1 + protowire.SizeBytes(len(tier))
	}
	if r.Cost != nil {
		n += 1 + protowire.SizeVarint(uint64(*r.Cost))
	}
	if r.Explain {
		n += 2
	}
	if r.CustomersOnly {
		n += 2
	}
	if r.requestID != "" {
		n += 1 + protowire.SizeBytes(len(r.requestID))
	}
	for name, units := range r.Meters.All() {
		n += 1 + protowire.SizeBytes(meterSize(name, units))
	}
	if r.Organization != "" {
		n += 1 + protowire.SizeBytes(len(r.Organization))
	}
	for name, limit := range quotaLimits(r.Quota) {
		n += 1 + protowire.SizeBytes(meterSize(name, limit))
	}
	if !r.idempotencyKey.isNone() {
		n += 1 + protowire.SizeBytes(len(r.idempotencyKey))
	}
	return n
}

// meterSize returns the number of bytes of an entry in the map meters or quota.
func meterSize(name string, units uint32) int {
	return 1 + protowire.SizeBytes(len(name)) + 1 + protowire.SizeVarint(uint64(units))
}

// append appends the request's bytes, as a protobuf CheckRequest, to b and returns the result. It writes no tag or length before
// them: the caller does. It validates nothing.
func (r *streamCheck) append(b []byte) []byte {
	if r.Key != "" {
		b = protowire.AppendString(append(b, 1<<3|byte(protowire.BytesType)), r.Key)
	}
	if tier := r.tier(); tier != "" {
		b = protowire.AppendString(append(b, 2<<3|byte(protowire.BytesType)), tier)
	}
	if r.Cost != nil {
		b = protowire.AppendVarint(append(b, 3<<3), uint64(*r.Cost))
	}
	if r.Explain {
		b = append(b, 4<<3, 1)
	}
	if r.requestID != "" {
		b = protowire.AppendString(append(b, 5<<3|byte(protowire.BytesType)), r.requestID)
	}
	for name, units := range r.Meters.All() {
		b = appendMapEntry(b, 6, name, units)
	}
	if r.Organization != "" {
		b = protowire.AppendString(append(b, 7<<3|byte(protowire.BytesType)), r.Organization)
	}
	for name, limit := range quotaLimits(r.Quota) {
		b = appendMapEntry(b, 8, name, limit)
	}
	if !r.idempotencyKey.isNone() {
		b = protowire.AppendBytes(append(b, 9<<3|byte(protowire.BytesType)), r.idempotencyKey[:])
	}
	if r.CustomersOnly {
		b = append(b, 10<<3, 1)
	}
	return b
}

// appendMapEntry appends an entry of a map<string, uint32> whose field number is 15 at most.
func appendMapEntry(b []byte, field byte, name string, value uint32) []byte {
	b = protowire.AppendVarint(append(b, field<<3|byte(protowire.BytesType)), uint64(meterSize(name, value)))
	b = protowire.AppendString(append(b, 1<<3|byte(protowire.BytesType)), name)
	return protowire.AppendVarint(append(b, 2<<3), uint64(value))
}

// appendUint appends a number field to b and returns the result. field is the field's number, 15 at most. As protobuf
// does, appendUint leaves out a 0.
func appendUint(b []byte, field byte, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(append(b, field<<3), v)
}

// streamCodec is grpc's codec for CheckStream: it sends a *streamRequest and receives a *streamResponse.
type streamCodec struct{}

// Name returns the name of protobuf's codec, as the bytes are the same.
func (streamCodec) Name() string { return "proto" }

// Marshal returns the bytes of v, which must be a *streamRequest. grpc frees them.
func (streamCodec) Marshal(v any) (mem.BufferSlice, error) {
	m := v.(*streamRequest)
	pool := mem.DefaultBufferPool()
	b := pool.Get(m.maxSize())
	*b = m.append((*b)[:0])
	return mem.BufferSlice{mem.NewBuffer(b, pool)}, nil
}

// Unmarshal parses data into v, which must be a *streamResponse. It keeps nothing of data. It returns an error if data is no
// CheckStreamResponse.
func (streamCodec) Unmarshal(data mem.BufferSlice, v any) error {
	b := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer b.Free()
	if !v.(*streamResponse).parse(b.ReadOnlyData()) {
		return errIncomplete("CheckStream")
	}
	return nil
}

// openStream begins a CheckStream, which ends with ctx: the caller must cancel that. It blocks while the node is being
// connected. Send a *streamRequest by the stream, and receive a *streamResponse.
func (n *node) openStream(ctx context.Context) (grpc.ClientStream, error) {
	return n.conn.NewStream(ctx, &sluicev1.RateLimiterService_ServiceDesc.Streams[0],
		sluicev1.RateLimiterService_CheckStream_FullMethodName, grpc.ForceCodecV2(streamCodec{}))
}
