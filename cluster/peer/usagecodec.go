package peer

import (
	"cmp"
	"errors"
	"math"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/timezone"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

func usageQueryToProto(q limiter.UsageQuery) *peerv1.UsageQuery {
	m := &peerv1.UsageQuery{
		Key: keyToProto(q.Key), RenewsOn: uint32(q.Tier.RenewsOn()), StoredRenewalDay: q.StoredRenewalDay, TimeZone: timezone.Name(q.Tier.Zone()),
	}
	for _, tier := range append([]*limiter.Tier{q.Tier}, q.Tier.Meters()...) {
		var windows []limiter.WindowState
		for _, w := range tier.Windows() {
			windows = append(windows, limiter.WindowState{Window: w, Kind: tier.KindOf(w)})
		}
		m.Counts = append(m.Counts, &peerv1.UsageWindows{Meter: tier.MeterName(), Windows: windowsToProto(windows)})
	}
	return m
}

// usageQueryOf returns the query in m, or a gRPC error if that is invalid.
func usageQueryOf(m *peerv1.UsageQuery) (limiter.UsageQuery, error) {
	key, err := keyOf(m.GetKey())
	if err != nil {
		return limiter.UsageQuery{}, err
	}
	spec := limiter.TierSpec{Name: "query", MeterKinds: make(map[string]limiter.Kind)}
	if spec.Zone, err = zoneOf(m.GetTimeZone()); err != nil {
		return limiter.UsageQuery{}, err
	}
	for i, count := range m.GetCounts() {
		var windows []limiter.Window
		var kind limiter.Kind
		for _, w := range windowsOf(count.GetWindows()) {
			windows, kind = append(windows, w.Window), cmp.Or(kind, w.Kind)
		}
		if i == 0 {
			spec.Windows, spec.Kind = windows, kind
		} else {
			spec.Meters = append(spec.Meters, limiter.MeterSpec{Name: count.GetMeter(), Windows: windows})
			spec.MeterKinds[count.GetMeter()] = kind
		}
	}
	tier, err := limiter.NewTier(spec)
	if err != nil {
		return limiter.UsageQuery{}, status.Errorf(codes.InvalidArgument, "counts: %v", err)
	}
	return limiter.UsageQuery{Key: key, Tier: tier.RenewingOn(int(m.GetRenewsOn())), StoredRenewalDay: m.GetStoredRenewalDay()}, nil
}

// zoneOf returns the zone with this name, nil for an empty one, or a gRPC error.
func zoneOf(name string) (*time.Location, error) {
	zone, ok := timezone.Load(cmp.Or(name, "UTC"))
	if !ok {
		return nil, status.Error(codes.InvalidArgument, "time_zone: this node doesn't know the zone, so upgrade it")
	}
	return zone, nil
}

func usageToProto(r *Result[limiter.KeyUsage]) *peerv1.KeyUsage {
	if r.Err != nil {
		return &peerv1.KeyUsage{Failure: failureOf(r.Err)}
	}
	u := &r.Value
	m := &peerv1.KeyUsage{Runs: u.Runs, Exactness: uint32(u.Exactness), RenewsOn: uint32(u.RenewsOn)}
	for _, windows := range append([][]limiter.WindowState{u.Windows}, u.Meters...) {
		m.Counts = append(m.Counts, &peerv1.UsageWindows{Windows: windowsToProto(windows)})
	}
	return m
}

// usageOf reverses usageToProto. m must have at least one count.
func usageOf(m *peerv1.KeyUsage) limiter.KeyUsage {
	u := limiter.KeyUsage{
		Windows: windowsOf(m.GetCounts()[0].GetWindows()), Meters: make([][]limiter.WindowState, len(m.GetCounts())-1),
		Runs: m.GetRuns(), Exactness: limiter.Exactness(min(m.GetExactness(), math.MaxUint8)), RenewsOn: int(m.GetRenewsOn()),
	}
	for i, count := range m.GetCounts()[1:] {
		u.Meters[i] = windowsOf(count.GetWindows())
	}
	return u
}

var errInvalidItem = errors.New("this node and the holder disagree on what a valid item is")

func failureOf(err error) peerv1.UsageFailure {
	switch {
	case err == nil:
		return peerv1.UsageFailure_USAGE_FAILURE_UNSPECIFIED
	case errors.Is(err, limiter.ErrUndecided):
		return peerv1.UsageFailure_USAGE_FAILURE_UNDECIDED
	case errors.Is(err, ErrUnconfirmed):
		return peerv1.UsageFailure_USAGE_FAILURE_UNCONFIRMED
	case errors.Is(err, limiter.ErrTableFull):
		return peerv1.UsageFailure_USAGE_FAILURE_TABLE_FULL
	}
	return peerv1.UsageFailure_USAGE_FAILURE_INVALID
}

func errorOfFailure(f peerv1.UsageFailure) error {
	switch f {
	case peerv1.UsageFailure_USAGE_FAILURE_UNDECIDED:
		return limiter.ErrUndecided
	case peerv1.UsageFailure_USAGE_FAILURE_UNCONFIRMED:
		return ErrUnconfirmed
	case peerv1.UsageFailure_USAGE_FAILURE_TABLE_FULL:
		return limiter.ErrTableFull
	}
	return errInvalidItem
}
