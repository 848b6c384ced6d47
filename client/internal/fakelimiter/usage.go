package fakelimiter

import (
	"context"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// usageService serves Usage with the results of Limiter.Report.
type usageService struct {
	sluicev1.UnimplementedUsageServiceServer
	limiter *Limiter
}

func (s *usageService) Usage(ctx context.Context, req *sluicev1.UsageRequest) (*sluicev1.UsageResponse, error) {
	if s.limiter.Report == nil {
		return s.UnimplementedUsageServiceServer.Usage(ctx, req)
	}
	res := &sluicev1.UsageResponse{}
	for _, organization := range req.GetOrganizations() {
		res.Results = append(res.Results, s.limiter.Report(organization))
	}
	return res, nil
}

// A MeterCount is what a key has used of a meter.
type MeterCount struct {
	Used  uint32
	Limit uint32 // that LimitMeter has set, or 0
}

// MetersOf returns the meters that key has used or has a limit for, by name.
func (f *Limiter) MetersOf(key string) map[string]MeterCount {
	f.mu.Lock()
	defer f.mu.Unlock()
	counts := map[string]MeterCount{}
	for id, m := range f.meters {
		if id.key == key {
			counts[id.name] = MeterCount{Used: m.used, Limit: m.limit}
		}
	}
	return counts
}
