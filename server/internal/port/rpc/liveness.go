package rpc

import (
	"context"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/admission"
)

// livenessServer serves sluice.v1.LivenessService.
type livenessServer struct {
	sluicev1.UnimplementedLivenessServiceServer
	admission    *admission.Controller
	worthWaiting func() bool // see Config
}

// Ping says no on an overloaded node, because calls with longer timeouts would only lengthen its queue.
func (s livenessServer) Ping(context.Context, *sluicev1.PingRequest) (*sluicev1.PingResponse, error) {
	worth := !s.admission.IsOverloaded() && (s.worthWaiting == nil || s.worthWaiting())
	return &sluicev1.PingResponse{WorthWaiting: worth}, nil
}
