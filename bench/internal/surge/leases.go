package surge

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/bench/internal/wire"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	leasesPerPhase = 3
	renewEvery     = 500 * time.Millisecond
)

// Leases describes what happened to the leases that were held during a surge.
type Leases struct {
	Tally     // of Renew and Release
	Lost  int // leases that had ended before their release
}

// A leaseKeeper renews and releases leases over the connections of a flood.
type leaseKeeper struct {
	gateway *gateway
	plan    Plan
	ids     []string

	mu     sync.Mutex // guards result
	result Leases
}

// ttlMillis is short enough for a lease to expire if a few renewals in a row fail.
func (k *leaseKeeper) ttlMillis() uint32 {
	return uint32(min(3*k.plan.patience(), 10*time.Minute).Milliseconds())
}

// acquire takes all leases before the flood, because an overloaded node may reject Acquire.
func (k *leaseKeeper) acquire(phases int) error {
	for i := range phases * leasesPerPhase {
		var response sluicev1.AcquireResponse
		request := &sluicev1.AcquireRequest{Key: fmt.Sprint("lease-", i), RunId: "kept", TtlMs: k.ttlMillis()}
		var tally Tally
		tally.add(k.call(i, "Acquire", request, &response))
		if !response.GetGranted() {
			return fmt.Errorf("a lease was not granted before the surge: %+v", tally)
		}
		k.ids = append(k.ids, response.GetLeaseId())
	}
	return nil
}

// run renews all leases, and releases some of them in the middle of each phase.
func (k *leaseKeeper) run(ctx context.Context) Leases {
	start := time.Now()
	var holders sync.WaitGroup
	for i := range k.ids {
		phase := time.Duration(i / leasesPerPhase)
		holders.Go(func() { k.hold(ctx, i, start.Add(phase*k.plan.For+k.plan.For/2)) })
	}
	holders.Wait()
	return k.result
}

func (k *leaseKeeper) hold(ctx context.Context, lease int, until time.Time) {
	for time.Now().Before(until) && ctx.Err() == nil {
		if lost := k.renew(lease); lost {
			return
		}
		time.Sleep(min(renewEvery, time.Until(until)))
	}
	var response sluicev1.ReleaseResponse
	outcome, err := k.call(lease, "Release", &sluicev1.ReleaseRequest{LeaseId: k.ids[lease]}, &response)
	k.record(outcome, err, outcome == wire.Served && !response.GetReleased())
}

func (k *leaseKeeper) renew(lease int) (lost bool) {
	var response sluicev1.RenewResponse
	request := &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{{LeaseId: k.ids[lease], TtlMs: k.ttlMillis()}}}
	outcome, err := k.call(lease, "Renew", request, &response)
	for _, result := range response.GetResults() {
		if result.GetError() != nil {
			outcome, err = wire.Failed, status.ErrorProto(result.GetError())
		}
	}
	lost = status.Code(err) == codes.NotFound || status.Code(err) == codes.FailedPrecondition
	k.record(outcome, err, lost)
	return lost
}

// call calls a method of the rate limiter service, over gRPC or as JSON over HTTP.
func (k *leaseKeeper) call(lease int, method string, request, response proto.Message) (wire.Outcome, error) {
	path := "/" + sluicev1.RateLimiterService_ServiceDesc.ServiceName + "/" + method
	if k.gateway.path == Auth {
		path = "/v1/" + strings.ToLower(method)
	}
	deadline := time.Now().Add(k.plan.patience())
	return wire.Do(k.gateway.client(lease), wire.Call{Method: path, Request: request, Response: response, Deadline: deadline})
}

func (k *leaseKeeper) record(outcome wire.Outcome, err error, lost bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.result.add(outcome, err)
	if lost {
		k.result.Lost++
	}
}
