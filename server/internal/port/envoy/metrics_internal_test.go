package envoy

import (
	"encoding"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/decide"
)

// A descriptor that fails makes the call fail. The others were decided, and count as OK.
func TestOnlyTheDescriptorThatFailsCountsAsFailed(t *testing.T) {
	table, errTable := limiter.NewTable(limiter.Config{Partitions: 2, MaxKeys: 10})
	secrets, errSecrets := limiter.NewSecrets([]byte("the secret of the cluster"))
	p, errPolicy := policy.Parse([]byte("{tiers: {free: {windows: [{limit: 1}]}}, default_tier: free}"))
	if err := errors.Join(errTable, errSecrets, errPolicy); err != nil {
		t.Fatal(err)
	}
	s := &rateLimit{Decider: decide.New(decide.Config{
		Table: table, Hasher: limiter.NewHasher(secrets, 2), Sealer: limiter.NewSealer(secrets, 2), Policy: p, Log: slog.New(slog.DiscardHandler),
		Clock: func() (limiter.Instant, time.Time) { return limiter.Instant(time.Hour), time.Unix(1_800_000_000, 0) },
	})}
	entry := func(key, value string) []byte {
		return field(1, slices.Concat(field(1, []byte(key)), field(2, []byte(value))))
	}
	wrong := field(2, slices.Concat(entry("api_key", "b"), entry("tier", "gold")))
	for path, descriptors := range map[string][]byte{
		"descriptors[0].tier": wrong,
		"descriptors[2].tier": slices.Concat(field(2, entry("api_key", "a")), field(2, nil), wrong, field(2, entry("api_key", "c"))),
	} {
		_, err := s.handle(t.Context(), func(in any) error {
			return in.(encoding.BinaryUnmarshaler).UnmarshalBinary(slices.Concat(field(1, []byte("api")), descriptors))
		})
		if err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("got %v, want an error about %s", err, path)
		}
	}
	page := httptest.NewRecorder()
	s.Decider.Metrics.Handler("").ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	for _, want := range []string{
		`sluice_requests_total{code="OK",request="check"} 2`,
		`sluice_requests_total{code="INVALID_ARGUMENT",request="check"} 2`,
		`sluice_calls_total{code="INVALID_ARGUMENT",method="Check"} 1`,
		`sluice_calls_total{code="INVALID_ARGUMENT",method="CheckBatch"} 1`,
	} {
		if !strings.Contains(page.Body.String(), want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
}
