package main

import (
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/bench/internal/traffic"
)

func fullTrial(t *testing.T, subjectName, variantName string) trial {
	t.Helper()
	s := slices.IndexFunc(subjects, func(s subject) bool { return s.Name == subjectName })
	v := slices.IndexFunc(fullVariants, func(v variant) bool { return v.name == variantName })
	if s < 0 || v < 0 {
		t.Fatalf("there is no trial %s %s", subjectName, variantName)
	}
	return trial{subjects[s], fullVariants[v]}
}

func TestJudge(t *testing.T) {
	const ok, slow, broken = "ok", "slow", "broken"
	for _, c := range []struct {
		subject, variant string
		busy, random     int // requests that reached the API in 8 s, of 10,000
		quiet            int // status
		wait             time.Duration
		want             string
	}{
		{"nginx", "busy", 120, 0, 200, 0, ok}, // 10 + 20 + 10 × (8 + 1)
		{"nginx", "busy", 121, 0, 200, 0, slow},
		{"nginx", "busy", 141, 0, 200, 0, broken},
		{"nginx", "several", 141, 0, 200, 0, broken},
		{"nginx", "stopped", 110, 0, 200, 0, ok},
		{"nginx", "stopped", 111, 0, 200, 0, broken},
		{"nginx", "random", 0, 10_000, 200, 0, ok},
		{"nginx", "random", 0, 10_001, 200, 0, broken},
		{"sluice", "busy", 50, 0, 200, 0, ok},
		{"sluice", "busy", 51, 0, 200, 0, slow},
		{"express", "busy", 5001, 0, 200, 0, broken},
		{"express", "stopped", 10_000, 0, 200, 0, ok},
		{"sluice-closed", "busy", 11, 0, 200, 0, slow},
		{"sluice-closed", "busy", 31, 0, 200, 0, broken},
		{"sluice-closed", "random", 0, 1, 200, 0, broken},
		{"sluice-closed", "stopped", 1, 0, 503, 0, broken},

		{"nginx", "busy", 10, 0, 429, 5 * time.Second, broken},
		{"nginx", "busy", 10, 0, 503, 0, broken},
		{"nginx", "busy", 10, 0, 503, time.Second, slow},
		{"nginx", "busy", 10, 0, 0, 0, slow},
		{"nginx", "stopped", 10, 0, 503, 0, broken},
		{"nginx", "random", 0, 1000, 503, 0, ok},
		{"nginx", "random", 0, 500, 503, 0, broken},
		{"sluice-closed", "busy", 10, 0, 503, 0, slow},
		{"sluice-closed", "frozen", 10, 0, 503, 0, ok},
		{"sluice-closed", "stopped", 0, 0, 503, 0, ok},
		{"sluice-closed", "stopped", 0, 0, 200, 0, broken},
	} {
		tr := fullTrial(t, c.subject, c.variant)
		v := tr.judge(outcome{
			flood:   traffic.Tally{{Status: 429}: 10_000},
			quiet:   []traffic.Exchange{{Status: c.quiet, Took: c.wait}},
			reached: map[string]int{tr.path(busy(tr.variant.busyKeys - 1)): c.busy, tr.path(unknown): c.random},
			took:    8 * time.Second,
		})
		got := ok
		if len(v.broken) > 0 {
			got = broken
		} else if len(v.slow) > 0 {
			got = slow
		}
		if got != c.want {
			t.Errorf("%+v is %s: %q", c, got, v)
		}
	}
}

func TestAFloodThatProvesNothingIsNotOK(t *testing.T) {
	tr := fullTrial(t, "nginx", "busy")
	for name, flood := range map[string]traffic.Tally{
		"nothing was sent":      {},
		"nothing was answered":  {{}: 3000},
		"the API did not count": {{Status: 200}: 3000},
	} {
		if v := tr.judge(outcome{flood: flood}); len(v.broken)+len(v.slow) == 0 {
			t.Errorf("%s, and the verdict is ok", name)
		}
	}
}
