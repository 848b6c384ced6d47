package httplimit_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
)

func TestFailure(t *testing.T) {
	limiter := clienttest.New(t)
	c, run := limiter.Client(), client.RunRequest{Key: "k", ID: "run"}
	if _, err := c.Start(t.Context(), run); err != nil {
		t.Fatal(err)
	}
	_, running := c.Start(t.Context(), run)
	_, invalid := c.Check(t.Context(), client.CheckRequest{})
	limiter.SetDown(true)
	_, undecided := c.Check(t.Context(), client.CheckRequest{Key: "k"})
	limiter.SetDown(false)

	for name, test := range map[string]struct {
		err         error
		want        contract.Code
		least, most time.Duration
	}{
		"an outage":              {undecided, contract.ServiceUnavailable, 30 * time.Second, time.Minute},
		"a run that is going on": {running, contract.Conflict, 0, 0},
		"an invalid request":     {invalid, contract.InternalError, 0, 0},
	} {
		if e, wait := httplimit.Failure(test.err); e.Code != test.want || wait < test.least || wait > test.most {
			t.Errorf("%s: got %s and a wait of %v for %v, want %s", name, e.Code, wait, test.err, test.want)
		}
	}
}
