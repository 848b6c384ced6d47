package httplimit_test

import (
	"context"
	"net/http"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
)

// countingClient returns the client of a limiter that gives each key of these tests 60 requests.
func countingClient(t *testing.T) *client.Client {
	limiter := clienttest.New(t)
	for _, key := range []string{apiKey, "other", "project"} {
		limiter.Limit(key, 60)
	}
	return limiter.Client()
}

// remaining returns how many requests a key in the tier pro has left.
func remaining(t *testing.T, c *client.Client, key string) uint32 {
	t.Helper()
	d, err := c.Check(t.Context(), client.CheckRequest{Key: key, Tier: "pro", Cost: client.Cost(0)})
	if err != nil {
		t.Fatal(err)
	}
	return d.Remaining
}

func TestTheMiddlewaresCountPaysForOneRun(t *testing.T) {
	own := client.RunRequest{Key: apiKey, Tier: "pro"}
	for name, test := range map[string]struct {
		runs []client.RunRequest
		used uint32
	}{
		"one run":                  {[]client.RunRequest{own}, 1},
		"three runs":               {[]client.RunRequest{own, own, own}, 3},
		"a cost is extra":          {[]client.RunRequest{{Key: apiKey, Tier: "pro", Cost: client.Cost(5)}}, 6},
		"other limits are checked": {[]client.RunRequest{{Key: apiKey, Tier: "enterprise"}}, 2},
		"after another key's run":  {[]client.RunRequest{{Key: "other", Tier: "pro"}, own}, 1},
		"after a run that failed":  {[]client.RunRequest{{Key: apiKey, Tier: "pro", TTL: 1}, own}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			c := countingClient(t)
			serve(limited(t, c, config(), func(_ http.ResponseWriter, r *http.Request) {
				for _, run := range test.runs {
					if g, err := c.Run(r.Context(), run, func(context.Context) error { return nil }); g.Granted != (run.TTL == 0) {
						t.Errorf("%+v: granted is %v, %v", run, g.Granted, err)
					}
				}
			}), request(http.MethodGet))
			if got := 60 - remaining(t, c, apiKey); got != test.used {
				t.Errorf("%d requests are counted, want %d", got, test.used)
			}
		})
	}
}

func TestARunOfAnInnerMiddlewareCountsOnce(t *testing.T) {
	limiter := clienttest.New(t)
	limiter.Limit(apiKey, 1)
	c := limiter.Client()
	h := limited(t, c, httplimit.Config{Key: config().Key}, limited(t, c, config(), nil).ServeHTTP)
	w := serve(h, request(http.MethodPost))
	if wantLimit(t, w.Header(), "1", "0"); w.Code != http.StatusNoContent {
		t.Errorf("the key's last request got %d %s", w.Code, w.Body)
	}
}

func TestAFurtherKeyOfARunIsCountedAndSettled(t *testing.T) {
	c := countingClient(t)
	serve(limited(t, c, config(), func(_ http.ResponseWriter, r *http.Request) {
		g, err := c.AcquireAll(r.Context(),
			client.AcquireRequest{Key: apiKey, Tier: "pro", RequestCost: client.Cost(1)},
			client.AcquireRequest{Key: "project", Tier: "pro", RequestCost: client.Cost(1)})
		if own, project := remaining(t, c, apiKey), remaining(t, c, "project"); err != nil || own != 59 || project != 59 {
			t.Errorf("the key has %d left and the project %d, want 59: %v", own, project, err)
		}
		if err := g.Settle(r.Context(), 7); err != nil {
			t.Error(err)
		}
	}), request(http.MethodGet))
	if got := remaining(t, c, "project"); got != 53 {
		t.Errorf("the project has %d left, want 53", got)
	}
}

func TestACountPaysForNothingThatItLeftOut(t *testing.T) {
	c, other := countingClient(t), countingClient(t)
	free := config()
	free.Cost = func(*http.Request) uint32 { return 0 }
	for _, h := range []http.Handler{
		limited(t, other, config(), limited(t, c, config(), nil).ServeHTTP),
		limited(t, c, free, limited(t, c, config(), nil).ServeHTTP),
	} {
		before := remaining(t, c, apiKey)
		if serve(h, request(http.MethodPost)); remaining(t, c, apiKey) != before-1 {
			t.Errorf("the run took %d requests, want 1", before-remaining(t, c, apiKey))
		}
	}
}
