package httpauth

import (
	"context"
	"crypto/rand"
	"net/http"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/httpbody"
)

// authRun decides a request that is a run. It takes a slot and the request's cost, or neither.
func (s *Server) authRun(ctx context.Context, w http.ResponseWriter, a *authRequest) {
	cost := uint32(1)
	if a.cost != nil {
		cost = *a.cost
	}
	resp, err := s.acquire(ctx, a.wait, &sluicev1.AcquireRequest{
		Key: a.key, Tier: a.tier, RunId: rand.Text(), TtlMs: uint32(a.ttl / time.Millisecond), RequestCost: &cost,
	})
	if err != nil {
		s.writeFailure(w, a, err)
		return
	}
	s.setAuthHeaders(w, resp.GetDecision())
	if !resp.GetGranted() {
		if resp.RetryAfterMs != nil {
			contract.SetRetryAfter(w.Header(), time.Duration(resp.GetRetryAfterMs())*time.Millisecond)
		}
		a.writeDenial(w, contract.RunDenial(resp.GetReason().String(), millis(resp.GetRetryAfterMs())))
		return
	}
	w.Header().Set(LeaseHeader, resp.GetLeaseId())
	w.WriteHeader(http.StatusOK)
}

// acquire takes a slot within the time wait, for the gateway that has sent the request of ctx. Only this answer can tell the gateway of
// the lease. So if the gateway has gone, or the node does not know what was decided, acquire returns an error and frees the slot: else the
// key would lack it for the lease's whole time to live. The request's cost stays counted, as the gateway may have let it pass.
func (s *Server) acquire(ctx context.Context, wait time.Duration, req *sluicev1.AcquireRequest) (*sluicev1.AcquireResponse, error) {
	detached := context.WithoutCancel(ctx) // so that the node learns the answer
	timed, cancel := context.WithTimeout(detached, wait)
	defer cancel()
	resp, err := s.Limiter.Acquire(timed, req)
	if resp.GetGranted() && httpbody.HasHungUp(ctx) {
		err = status.Error(codes.Canceled, "the gateway has closed its connection")
	}
	if code := status.Code(err); code == codes.Canceled || code == codes.Unavailable || code == codes.DeadlineExceeded {
		go s.free(detached, req, resp.GetLeaseId())
	}
	return resp, err
}

// freeTime is for how long a node tries to free a slot: longer than another node needs to take a partition over.
const freeTime = 3 * time.Second

// free tries once to end the lease that req was granted, or may have been. If leaseID is "", it first joins the run to learn that, which costs
// no units.
func (s *Server) free(ctx context.Context, req *sluicev1.AcquireRequest, leaseID string) {
	ctx, cancel := context.WithTimeout(ctx, freeTime)
	defer cancel()
	if leaseID == "" {
		joined, err := s.Limiter.Acquire(ctx, &sluicev1.AcquireRequest{Key: req.Key, Tier: req.Tier, RunId: req.RunId, TtlMs: 1000})
		if err != nil || !joined.GetGranted() {
			return
		}
		leaseID = joined.GetLeaseId()
	}
	_, _ = s.Limiter.Release(ctx, &sluicev1.ReleaseRequest{LeaseId: leaseID}) // if that fails, the lease expires
}

// endLease serves DELETE /v1/leases/{id}. Ending a lease twice is no error.
func (s *Server) endLease(w http.ResponseWriter, r *http.Request) {
	if _, err := s.Limiter.Release(limiterContext(w, r), &sluicev1.ReleaseRequest{LeaseId: r.PathValue("id")}); err != nil {
		contract.WriteError(w, s.contractError(w, err))
		return
	}
	w.WriteHeader(http.StatusNoContent)
}
