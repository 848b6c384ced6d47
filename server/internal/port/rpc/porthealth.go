package rpc

import (
	"context"

	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/overten/sluice/server/internal/port/healthcheck"
)

// portHealth is the health service of the gRPC port. It tells load balancers to avoid a node that
// is set aside, and tells other senders only whether the node is ready.
type portHealth struct {
	healthgrpc.HealthServer // for load balancers
	readiness               healthgrpc.HealthServer
	names                   healthcheck.Names
}

func (h portHealth) Check(ctx context.Context, req *healthgrpc.HealthCheckRequest) (*healthgrpc.HealthCheckResponse, error) {
	if !h.names.ChoosesOverGRPC(ctx) {
		return h.readiness.Check(ctx, req)
	}
	return h.HealthServer.Check(ctx, req)
}
