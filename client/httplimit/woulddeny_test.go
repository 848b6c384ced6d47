package httplimit_test

import (
	"context"
	"net/http"
	"slices"
	"testing"

	"github.com/overten/sluice/client"
)

// dryRun allows everything, and marks all requests but the first.
type dryRun struct{ requests int }

func (l *dryRun) Check(context.Context, client.CheckRequest) (client.Decision, error) {
	d := client.Decision{Allowed: true, Limit: 1, Exactness: client.Exact, Shadow: true}
	if l.requests++; l.requests > 1 {
		d.WouldDeny = &client.WouldDeny{Reason: client.RateLimited, Subject: client.KeySubject}
	}
	return d, nil
}

func (*dryRun) Acquire(context.Context, client.AcquireRequest) (client.Grant, error) {
	denial := &client.WouldDeny{Reason: client.ConcurrencyLimited, Subject: client.OrganizationSubject}
	return client.Grant{Granted: true, Exactness: client.Exact, WouldDeny: denial}, nil
}

func TestWouldDenyIsCalledForMarkedRequests(t *testing.T) {
	var got []client.Reason
	cfg := config()
	cfg.WouldDeny = func(_ *http.Request, denial client.WouldDeny) { got = append(got, denial.Reason) }
	h := limited(t, new(dryRun), cfg, nil)
	for _, method := range []string{http.MethodGet, http.MethodGet, http.MethodPost} {
		if w := serve(h, request(method)); w.Code != http.StatusNoContent {
			t.Errorf("%s: %d", method, w.Code)
		}
	}
	if !slices.Equal(got, []client.Reason{client.RateLimited, client.ConcurrencyLimited}) {
		t.Errorf("got %v", got)
	}
}
