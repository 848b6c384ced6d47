package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/client/internal/fakelimiter"
)

// dial stands for client.New("127.0.0.1:7070"): it connects to a limiter in
// memory, which allows 10 units and 2 runs.
func dial() (c *client.Client, stop func()) {
	limiter, end := fakelimiter.Serve()
	c, err := client.New(fakelimiter.Target, client.WithTimeout(time.Minute),
		client.WithDialOptions(limiter.DialOption()))
	if err != nil {
		log.Fatal(err)
	}
	return c, func() { c.Close(); end() }
}

// The documentation shows these in the order of their names, which is that in which a newcomer needs them.

// A process has one client for all its requests.
func Example() {
	ctx := context.Background()
	c, stop := dial() // in your program: client.New("127.0.0.1:7070")
	defer stop()
	defer c.Shutdown(ctx)
	if err := c.Ready(ctx); err != nil {
		log.Fatal(err) // a wrong address or token
	}
	fmt.Println("a node accepts this client")
	// Output:
	// a node accepts this client
}

func Example_check() {
	c, stop := dial()
	defer stop()

	ctx := client.WithRequestID(context.Background(), "req-42")
	for _, cost := range []uint32{4, 4, 4} {
		d, err := c.Check(ctx, client.CheckRequest{Key: "org_17", Tier: "free", Cost: client.Cost(cost)})
		switch {
		case errors.Is(err, client.ErrUndecided):
			fmt.Println("the limiter is out of reach")
		case err != nil:
			fmt.Println("the call is wrong:", err)
		case d.Final():
			fmt.Println("denied for good:", d.Reason)
		case !d.Allowed:
			fmt.Println("denied:", d.Reason, "for", d.RetryAfter)
		default:
			fmt.Println("allowed:", d.Remaining, "of", d.Limit, "remain")
		}
	}
	// Output:
	// allowed: 6 of 10 remain
	// allowed: 2 of 10 remain
	// denied: rate_limited for 42.5s
}

// Without an answer within 50 ms a request fails, or passes: that is the gateway's choice.
func Example_failPolicy() {
	limiter, stop := fakelimiter.Serve()
	stop() // the limiter is down
	for _, policy := range []client.Policy{client.FailClosed, client.FailOpen} {
		c, err := client.New(fakelimiter.Target, client.WithPolicy(policy), client.WithDialOptions(limiter.DialOption()))
		if err != nil {
			log.Fatal(err)
		}
		d, err := c.Check(context.Background(), client.CheckRequest{Key: "org_17"})
		fmt.Println(policy, d.Allowed, d.Decided(), errors.Is(err, client.ErrUndecided))
		c.Close()
	}
	// Output:
	// closed false false true
	// open true false false
}

// A middleware asks for each request, and answers those that are denied.
func Example_httplimit() {
	c, stop := dial()
	defer stop()
	limit, err := httplimit.New(c, httplimit.Config{Key: httplimit.Bearer("sk_live_")})
	if err != nil {
		log.Fatal(err)
	}
	handler := limit(http.DefaultServeMux) // pass it to http.ListenAndServe

	w := httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	fmt.Println("without a key:", w.Code)
	// Output:
	// without a key: 401
}

// A run holds one of its key's slots until the function returns.
func Example_run() {
	c, stop := dial()
	defer stop()

	g, err := c.Run(context.Background(), client.RunRequest{Key: "org_17", Tier: "free"}, func(ctx context.Context) error {
		fmt.Println("working") // until ctx ends: it does if the slot is lost
		return nil
	})
	fmt.Println(g.Granted, g.InUse, "of", g.Limit, err)
	// Output:
	// working
	// true 1 of 2 <nil>
}

// What Prometheus counts and OpenTelemetry notes is a line each.
func ExampleWithObserver() {
	answers := map[string]int{} // a prometheus.CounterVec, in life
	limiter, end := fakelimiter.Serve()
	defer end()
	c, err := client.New(fakelimiter.Target, client.WithDialOptions(limiter.DialOption()), client.WithTimeout(time.Minute),
		client.WithObserver(client.Observer{
			Decided: func(ctx context.Context, o client.Observation) {
				answers[o.Outcome()]++ // answers.WithLabelValues(o.Outcome()).Inc()
				// trace.SpanFromContext(ctx).AddEvent("limited", trace.WithAttributes(attribute.String("outcome", o.Outcome())))
			},
			LeaseLost: func(runID string, why error) { answers["lost"]++ },
		}))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	for _, cost := range []uint32{10, 1, 11} {
		_, _ = c.Check(context.Background(), client.CheckRequest{Key: "org_17", Cost: client.Cost(cost)})
	}
	fmt.Println(answers)
	// Output:
	// map[allowed:1 cost_exceeds_limit:1 rate_limited:1]
}

// A run that goes on elsewhere when the request is answered is handed to the worker by its lease's id.
func ExampleClient_Attach() {
	gateway, stop := dial()
	defer stop()
	ctx := context.Background()
	g, err := gateway.Start(ctx, client.RunRequest{Key: "org_17"})
	if err != nil {
		log.Fatal(err)
	}
	id := g.Lease.ID() // sent to the worker along with the task
	if err := g.Lease.Detach(ctx); err != nil {
		log.Fatal(err)
	}

	worker := gateway // in life, another process with a client of its own
	lease := worker.Attach(id, client.DefaultTTL)
	fmt.Println("released:", lease.Release(ctx) == nil)
	// Output:
	// released: true
}
