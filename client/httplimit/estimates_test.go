package httplimit_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
)

// An estimateRecorder notes the Estimates of each key in a call of AcquireAll, and decides nothing.
type estimateRecorder struct {
	*client.Client
	names [][]string
}

func (e *estimateRecorder) AcquireAll(_ context.Context, runs ...client.AcquireRequest) (client.AllGrant, error) {
	for _, run := range runs {
		e.names = append(e.names, *run.Estimates)
	}
	return client.AllGrant{}, client.ErrUndecided
}

func TestOnlyAmountsThatTheHandlerSettlesAreEstimates(t *testing.T) {
	always := func(*http.Request) bool { return true }
	cost := func(*http.Request) uint32 { return 5 }
	meters := func(*http.Request) client.Meters { return client.Meter("pages", 3) }
	usage := func(*http.Request) string { return "tokens" }
	for name, test := range map[string]struct {
		config httplimit.Config
		want   string // for the request's key, one with its own cost, and one with its own meters
	}{
		"a reserved cost":   {httplimit.Config{Reserve: always}, "[[requests] [] [requests]]"},
		"a reserving run":   {httplimit.Config{Reserve: always, Run: always, Cost: cost}, "[[requests] [] [requests]]"},
		"reserved meters":   {httplimit.Config{Reserve: always, Meters: meters}, "[[pages] [pages] []]"},
		"a cost and meters": {httplimit.Config{Reserve: always, Cost: cost, Meters: meters}, "[[requests pages] [pages] [requests]]"},
		"a run":             {httplimit.Config{Run: always, Cost: cost, Meters: meters}, "[[] [] []]"},
		"a call to a model": {httplimit.Config{Usage: usage, Cost: cost, Meters: meters}, "[[tokens] [tokens] []]"},
	} {
		test.config.Key = func(*http.Request) (string, string, error) { return "key", "", nil }
		test.config.Also = func(*http.Request) []client.CheckRequest {
			return []client.CheckRequest{{Key: "a", Cost: client.Cost(2)}, {Key: "b", Meters: client.Meter("pages", 1)}}
		}
		limiter := new(estimateRecorder)
		serve(limited(t, limiter, test.config, nil), request(http.MethodPost))
		if got := fmt.Sprint(limiter.names); got != test.want {
			t.Errorf("%s: the estimates are %s, want %s", name, got, test.want)
		}
	}
}
