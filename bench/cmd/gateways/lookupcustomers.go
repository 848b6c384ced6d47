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
	"time"

	"github.com/overten/sluice/bench/internal/stat"
)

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
func (e *entrance) ask(ctx context.Context, key string) reply { return e.askOver(ctx, nil, key) }

// askOver is ask with a transport that keeps its connection open. It may be nil.
func (e *entrance) askOver(ctx context.Context, kept *http.Transport, key string) reply {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+e.address+e.path, nil)
	if err != nil {
		return reply{}
	}
	request.Header.Set("Authorization", "Bearer "+key)
	client := http.DefaultClient
	request.Close = kept == nil
	if kept != nil {
		client = &http.Client{Transport: kept}
	}
	began := time.Now()
	response, err := client.Do(request)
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
