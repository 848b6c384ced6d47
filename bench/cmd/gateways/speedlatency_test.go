package main

import (
	"net/http"
	"testing"
	"time"

	"github.com/overten/sluice/bench/internal/stack"
	"github.com/overten/sluice/bench/internal/traffic"
)

func TestLatencyIsOnlyReportedForDecidedRequests(t *testing.T) {
	var exchanges []traffic.Exchange
	for ms := 201; ms > 0; ms-- {
		decided := traffic.Response{Status: http.StatusOK, Counted: true}
		exchanges = append(exchanges, traffic.Exchange{Response: decided, Took: time.Duration(ms) * time.Millisecond})
	}
	exchanges[0].Counted, exchanges[1].Counted = false, false // the two slowest failed open
	if got, err := newLatency(exchanges, stack.Decided); err != nil || got != (latency{median: 101, p99: 199}) {
		t.Errorf("got %+v, %v", got, err)
	}
	exchanges[2].Counted = false
	if got, err := newLatency(exchanges, stack.Decided); err == nil {
		t.Errorf("got %+v, although more than 1%% of the requests failed open", got)
	}
}
