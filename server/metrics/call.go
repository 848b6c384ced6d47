package metrics

import (
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
)

// A Method is a gRPC method that gateways call.
type Method uint8

// The methods. For CheckStream each batch of checks counts as a call. Other calls in a stream count
// under their own methods.
const (
	Check Method = iota
	CheckBatch
	CheckStream
	Acquire
	Renew
	Release
	CheckAll
	AcquireAll
	Usage
	methods
)

var methodNames = [methods]string{"Check", "CheckBatch", "CheckStream", "Acquire", "Renew", "Release", "CheckAll", "AcquireAll", "Usage"}

func (m Method) String() string { return methodNames[m] }

// codeCount is the number of gRPC codes: OK and sixteen errors.
const codeCount = 17

// callCounts are the counters of calls in one stripe.
type callCounts [methods]struct {
	codes [codeCount]atomic.Uint64
	took  histogram
	parts [codeCount]atomic.Uint64 // single checks of batches and of calls over several keys, single runs of these, and single leases of renewals
}

// Called counts a call that ended with code after the duration took.
func (m *Metrics) Called(s Stripe, method Method, code codes.Code, took time.Duration) {
	of := &m.calls[s%stripes][method]
	of.codes[min(code, codeCount-1)].Add(1)
	of.took.observe(took)
}

// CalledUntimed is Called for a call whose duration says nothing about the latency of answers, such as a
// rejected one.
func (m *Metrics) CalledUntimed(s Stripe, method Method, code codes.Code) {
	m.calls[s%stripes][method].codes[min(code, codeCount-1)].Add(1)
}

// Part returns the counter of the single checks, runs or leases in calls of a method with several, that ended with code.
func (m *Metrics) Part(s Stripe, method Method, code codes.Code) *atomic.Uint64 {
	return &m.calls[s%stripes][method].parts[min(code, codeCount-1)]
}

// requests returns how many requests of a kind ended with code, whether they came alone or with others. kind is Check,
// Acquire, Renew or Release.
func (m *Metrics) requests(kind Method, code codes.Code) uint64 {
	calls := func(s Stripe) *atomic.Uint64 { return &m.calls[s][kind].codes[code] }
	parts := func(of Method) uint64 {
		return sumStripes(func(s Stripe) *atomic.Uint64 { return m.Part(s, of, code) })
	}
	switch kind {
	case Check:
		return sumStripes(calls) + parts(CheckBatch) + parts(CheckStream) + parts(CheckAll)
	case Acquire:
		return sumStripes(calls) + parts(AcquireAll)
	case Renew:
		return parts(Renew)
	default:
		return sumStripes(calls)
	}
}

// Refused counts a call that was refused because the node was overloaded.
func (m *Metrics) Refused(method Method) { m.refused[method].Add(1) }

// Refusals returns how many calls of a method were refused because the node was overloaded.
func (m *Metrics) Refusals(method Method) uint64 { return m.refused[method].Load() }

// AllRefusals returns the sum of Refusals for all methods.
func (m *Metrics) AllRefusals() (sum uint64) {
	for i := range m.refused {
		sum += m.refused[i].Load()
	}
	return sum
}
