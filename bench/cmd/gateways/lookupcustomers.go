package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/overten/sluice/bench/internal/application"
	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/stat"
	"github.com/overten/sluice/bench/internal/traffic"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// activeKeys is how many keys, from the start of the database, belong to known customers.
const activeKeys = 100_000

// A reply is what a customer sees of one request. Without a response its status is 0.
type reply struct {
	status, limit int
	counted       bool // it has X-RateLimit-Remaining
	retryAfter    string
	took          time.Duration
}

func (r reply) passed() bool { return r.status == http.StatusOK && r.counted }

func (r reply) outcome() string {
	switch {
	case r.status == 0:
		return "no response"
	case r.status == http.StatusOK && !r.counted:
		return "uncounted"
	case r.retryAfter != "":
		return fmt.Sprintf("%d with Retry-After %s", r.status, r.retryAfter)
	}
	return strconv.Itoa(r.status)
}

// ask sends one request with a key, over a new connection.
func (e *entrance) ask(ctx context.Context, key string) reply {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+e.address+e.path, nil)
	if err != nil {
		return reply{}
	}
	request.Header.Set("Authorization", "Bearer "+key)
	request.Close = true
	began := time.Now()
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return reply{took: time.Since(began)}
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body)
	h := response.Header
	limit, _ := strconv.Atoi(h.Get("X-RateLimit-Limit"))
	return reply{response.StatusCode, limit, h.Get("X-RateLimit-Remaining") != "", h.Get("Retry-After"), time.Since(began)}
}

// A summary counts outcomes, and has how long each took. It is safe to add to it concurrently.
type summary struct {
	mu       sync.Mutex // guards the rest
	outcomes map[string]int
	took     []time.Duration
}

func (s *summary) add(outcome string, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.outcomes == nil {
		s.outcomes = map[string]int{}
	}
	s.outcomes[outcome]++
	s.took = append(s.took, took)
}

// only reports whether there are outcomes, and all are this one.
func (s *summary) only(outcome string) bool { return len(s.outcomes) == 1 && s.outcomes[outcome] > 0 }

func (s *summary) String() string {
	var counts []string
	for _, outcome := range slices.Sorted(maps.Keys(s.outcomes)) {
		counts = append(counts, fmt.Sprintf("%s: %d", outcome, s.outcomes[outcome]))
	}
	slices.Sort(s.took)
	ms := func(q float64) float64 { return stat.Quantile(s.took, q).Seconds() * 1000 }
	return fmt.Sprintf("%s; median %.1f ms, p99 %.0f ms, longest %.0f ms", strings.Join(counts, ", "), ms(0.5), ms(0.99), ms(1))
}

// every starts f once in each interval of the period, whether or not earlier calls have returned.
// It returns when all have.
func every(ctx context.Context, interval, period time.Duration, f func()) {
	var calls sync.WaitGroup
	began := time.Now()
	for due := time.Duration(0); due < period && ctx.Err() == nil; due += interval {
		sleep(ctx, due-time.Since(began))
		calls.Go(f)
	}
	calls.Wait()
}

// atEachGateway runs f for all gateways at once, and returns their summaries in the same order.
func (c *lookupCommand) atEachGateway(f func(*entrance, *summary)) []summary {
	summaries := make([]summary, len(c.gateways))
	var all sync.WaitGroup
	for i, e := range c.gateways {
		all.Go(func() { f(e, &summaries[i]) })
	}
	all.Wait()
	return summaries
}

// knownCustomers returns connections that together go through the active keys, again and again.
func (e *entrance) knownCustomers(connections int) (*traffic.Pool, error) {
	source := func() []byte { return bearer(e.path, application.Key(int(e.next.Add(1)%activeKeys))) }
	return traffic.Connect(e.address, slices.Repeat([]traffic.Source{source}, connections))
}

// underLoad runs f while known customers use every gateway, and judges what they got. It returns
// how many of their requests passed.
func (c *lookupCommand) underLoad(ctx context.Context, f func() error) (passed int, err error) {
	pools := map[*entrance]*traffic.Pool{}
	for _, e := range c.gateways {
		if pools[e], err = e.knownCustomers(c.rate); err != nil {
			return 0, err
		}
		defer pools[e].Close()
	}
	load, stop := context.WithCancel(ctx)
	go func() {
		defer stop()
		err = f()
	}()
	summaries := c.atEachGateway(func(e *entrance, s *summary) {
		for _, x := range pools[e].Pace(load, 24*time.Hour, patience) {
			s.add(reply{status: x.Status, counted: x.Counted}.outcome(), x.Took)
		}
	})
	if ctx.Err() != nil { // f may still be running
		return 0, ctx.Err()
	}
	for i, e := range c.gateways {
		s := &summaries[i]
		c.judge(s.only("200"), "%s, known customers (all must get 200): %v", e.name, s)
		passed += s.outcomes["200"] + s.outcomes["uncounted"]
	}
	return passed, err
}

// warmGateway puts all active keys into the cache of `sluice gateway`.
func (c *lookupCommand) warmGateway(ctx context.Context, e *entrance) error {
	pool, err := e.knownCustomers(800)
	if err != nil {
		return err
	}
	defer pool.Close()
	all := traffic.Tally{}
	for end := e.next.Load() + activeKeys; e.next.Load() < end && ctx.Err() == nil; {
		tally, _ := pool.Flood(ctx, 2*time.Second, patience)
		for r, n := range tally {
			all[r] += n
		}
	}
	fmt.Printf("warming up %s: %v\n", e.name, all)
	return ctx.Err()
}

// warmNodes puts all active keys into the cache of every node.
func (c *lookupCommand) warmNodes(ctx context.Context) error {
	for _, n := range c.stack.Nodes() {
		if _, err := countHits(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

func dialNode(n *fleet.Node) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+n.Address(), grpc.WithTransportCredentials(insecure.NewCredentials()))
}

// countHits checks all active keys at a node without cost, and returns the sum of their counts.
func countHits(ctx context.Context, n *fleet.Node) (int, error) {
	const batch, callers = 1000, 4
	conn, err := dialNode(n)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	var hits, answered atomic.Int64
	var calls sync.WaitGroup
	for caller := range callers {
		calls.Go(func() {
			for first := caller * batch; first < activeKeys; first += callers * batch {
				request := new(sluicev1.CheckBatchRequest)
				for i := range batch {
					request.Checks = append(request.Checks, &sluicev1.CheckRequest{Key: application.Key(first + i), Cost: new(uint32)})
				}
				response, _ := sluicev1.NewRateLimiterServiceClient(conn).CheckBatch(ctx, request) // an error leaves keys unanswered
				for _, result := range response.GetResults() {
					if d := result.GetDecision(); d.GetAllowed() {
						answered.Add(1)
						hits.Add(int64(d.GetLimit() - d.GetRemaining()))
					}
				}
			}
		})
	}
	calls.Wait()
	if answered.Load() != activeKeys {
		return 0, fmt.Errorf("%s allowed only %d of %d active keys", n.Name, answered.Load(), activeKeys)
	}
	return int(hits.Load()), nil
}
