package httpauth

import (
	"context"
	"crypto/rand"
	"net/http"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// admitRun decides a request that is a run: it takes a slot and the request's cost, or neither. ctx is the request's. Only this
// answer can tell the gateway of the lease. So if the gateway has gone, or the node does not know what was decided, admitRun
// returns an error and frees the slot: else the key would lack it for the lease's whole time to live: see Service.Abandon.
// It blocks until about the deadline at most, and frees in the background. It only reads the
// request id from w: the caller answers. A denial is no error. Without an error the result has a Lease.
func (s *Server) admitRun(ctx context.Context, deadline time.Time, w http.ResponseWriter, a *authRequest) (decide.Result, error) {
	item, requestID := a.item, valueOf(w.Header(), contract.HeaderRequestID)
	if sharesRun(&item) {
		return s.admitSharedRun(ctx, deadline, requestID, a)
	}
	item.Run = &decide.Run{ID: rand.Text(), TTL: a.ttl}
	detached := context.WithoutCancel(ctx) // so that the node learns the answer
	timed, cancel := context.WithDeadline(detached, deadline)
	defer cancel()
	r, err := s.decideItem(timed, requestID, item)
	switch {
	case decide.IsRejection(err): // no slot was taken
	case status.Code(err) == codes.Unavailable:
		s.Decider.Abandon(ctx, requestID, item, "")
	case err == nil && r.Lease.Granted && httpbody.HasHungUp(ctx):
		s.Decider.Abandon(ctx, requestID, item, r.Lease.ID)
		err = rpcerror.Unavailable("the gateway has closed its connection")
	}
	return r, err
}

// release ends a lease, as a call of its own in metrics and log, and leaves its cost as it was counted. It blocks until about the
// deadline of ctx at most. A lease that has ended already is no error. Errors are those of package rpcerror.
func (s *Server) release(ctx context.Context, requestID, leaseID string) (err error) {
	c := s.Decider.Begin(ctx, metrics.Release, requestID)
	defer c.End(&err)
	if err = checkUTF8(leaseID); err == nil {
		_, err = c.Release(leaseID, nil, nil)
	}
	return err
}

// endLease serves DELETE /v1/leases/{id}. Ending a lease twice is no error.
func (s *Server) endLease(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(withTrace(r), decideTime)
	defer cancel()
	if err := s.release(ctx, valueOf(w.Header(), contract.HeaderRequestID), r.PathValue("id")); err != nil {
		contract.WriteError(w, s.contractError(w, err))
		return
	}
	w.WriteHeader(http.StatusNoContent)
}
