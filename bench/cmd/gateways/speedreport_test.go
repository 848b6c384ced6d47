package main

import (
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/bench/internal/stack"
	"github.com/overten/sluice/bench/internal/traffic"
)

func TestOnlyExpectedResponsesCount(t *testing.T) {
	decided, undecided := traffic.Response{Status: 200, Counted: true}, traffic.Response{Status: 200}
	got, err := newSample(traffic.Tally{decided: 990, undecided: 10}, stack.Decided, 2*time.Second, 250)
	if want := (sample{rate: 495, checks: 25, unexpected: 10}); err != nil || got != want {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	for _, tally := range []traffic.Tally{{decided: 989, undecided: 11}, {}} {
		if got, err := newSample(tally, stack.Decided, time.Second, 0); err == nil {
			t.Errorf("%v is a valid sample: %+v", tally, got)
		}
	}
}

func TestRatiosAreComputedWithinTurns(t *testing.T) {
	result := speedResult{gateway: "nginx"}
	for _, rates := range [][2]float64{{1000, 900}, {2000, 500}, {4000, 800}} {
		result.turns = append(result.turns, turn{plain: sample{rate: rates[0]}, today: limited{allowed: sample{rate: rates[1]}}})
	}
	var report strings.Builder
	writeSpeed(&report, []speedResult{result}, false)
	if want := "| nginx | 2000 (1000 to 4000) | 800 (500 to 900) | 0.25 (0.2 to 0.9) |"; !strings.Contains(report.String(), want) {
		t.Errorf("the report lacks %q:\n%s", want, &report)
	}
}
