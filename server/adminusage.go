package server

import (
	"context"

	"google.golang.org/grpc"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/api"
	"github.com/overten/sluice/server/metrics"
)

// adminUsage serves the UsageService on the admin port. Operators may have no credentials for the
// client ports, and the HTTP port may be off.
type adminUsage struct {
	sluicev1.UnimplementedUsageServiceServer
	decider *decide.Service
}

func (s *adminUsage) register(to grpc.ServiceRegistrar) { sluicev1.RegisterUsageServiceServer(to, s) }

// Usage implements sluicev1.UsageServiceServer.
func (s *adminUsage) Usage(ctx context.Context, req *sluicev1.UsageRequest) (_ *sluicev1.UsageResponse, err error) {
	c := s.decider.Begin(ctx, metrics.Usage, "")
	defer c.End(&err)
	return api.Usage(&c, req)
}
