package main

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/bench/internal/scenario"
	"github.com/overten/sluice/server"
)

// TestMain is also the program that the tests run as baselines, load generators and tables.
func TestMain(m *testing.M) {
	if !runAsChild() {
		os.Exit(m.Run())
	}
}

// A whole measurement, too short to mean anything: each way of asking gets its answers, and only abusive keys are denied.
func TestMeasure(t *testing.T) {
	s, err := scenario.Parse("short", []byte(`
pairs: 1
for: 100ms
warm_up: 100ms
all: {workers: 4, conns: 2, keys: 1000, tier: unlimited, deadline: 20s}
contenders:
  - {name: call}
  - {name: batch, batch: 50}
  - {name: stream, via: stream, batch: 50}
  - {name: client, via: client, nodes: 2}
  - {name: client-batch, via: client, batch: 50}
  - {name: httplimit, via: httplimit}
  - {name: lease, via: lease}
  - {name: acquire, via: acquire}
  - {name: run, via: client_run, open: {rate: 200, poisson: true}}
  - {name: ratelimit, via: ratelimit}
  - {name: ext_authz, via: ext_authz}
  - {name: gateway, target: gateway, via: http}
  - {name: open, open: {rate: 200, bystander: true}}
  - {name: echo, target: echo}
  - {name: organization, lookup: organization, tier: enterprise, nodes: 2, via: http}
  - {name: organization-gateway, lookup: both, tier: enterprise, target: gateway, measure_nodes: true, via: http}
  - {name: abusive, abusive: 1, open: {rate: 20_000}}
  - {name: absent, target: gubernator}
  - {name: idle, via: none}
  - {name: connected, via: client, idle: true}
  - {name: table, target: table, keys: 100_000, hits: 4, over: 40s, windows: [{limit: 4, per: 1m}]}
`))
	if err != nil {
		t.Fatal(err)
	}
	var progress bytes.Buffer
	b := &bench{peers: t.TempDir(), dir: t.TempDir(), progress: &progress}
	if err := b.build(t.Context()); err != nil {
		t.Fatal(err)
	}
	out, err := b.measure(t.Context(), s)
	if err != nil {
		t.Fatalf("%v\n%s", err, &progress)
	}
	for _, c := range s.Contenders[:16] {
		if got := out.samples[c.Name][0]; got["failed"] > 0 || got["denied"] > 0 || got["cpu"] <= 0 || got["client"] <= 0 || got["rate"] <= 0 || got["millicores"] <= 0 {
			t.Errorf("%s: %v", c.Name, got)
		}
	}
	if got := out.samples["abusive"][0]; got["denied"] < 40 || got["reached"] <= 0 {
		t.Errorf("2,000 calls for 100 keys with a limit of 10: %v, want about half or more denied", got)
	}
	if len(out.samples["absent"]) > 0 || !strings.Contains(out.notes["absent"], "left out") {
		t.Errorf("a limiter that is not installed has %v and the note %q", out.samples["absent"], out.notes["absent"])
	}
	for _, name := range []string{"idle", "connected"} {
		if got := slices.Sorted(maps.Keys(out.samples[name][0])); !slices.Equal(got, []string{"idle", "millicores"}) {
			t.Errorf("%s has the measures %q, want only its CPU use", name, got)
		}
	}
	if got := out.samples["table"][0]["resident"]; got < 64 {
		t.Errorf("a key takes %v bytes, less than its record", got)
	}
}

func TestAloneRestartsContendersForEachTurn(t *testing.T) {
	s, err := scenario.Parse("x", []byte(`
pairs: 3
for: 1ms
warm_up: 1ms
alone: true
all: {target: echo, via: none}
contenders: [{name: a}, {name: b}]
`))
	if err != nil {
		t.Fatal(err)
	}
	b := &bench{dir: t.TempDir(), progress: new(bytes.Buffer)}
	out, err := b.measure(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range s.Contenders {
		starts, _ := filepath.Glob(filepath.Join(b.dir, c.Name+"-*")) // each start makes a directory
		if turns := len(out.samples[c.Name]); turns != 3 || len(starts) != 3 {
			t.Errorf("%s had %d turns and %d starts, want 3 of each", c.Name, turns, len(starts))
		}
	}
}

func TestMillicores(t *testing.T) {
	if got := millicores(500*time.Millisecond, 2*time.Second); got != 250 {
		t.Errorf("a quarter of a core is %v millicores, want 250", got)
	}
}

// A slow turn slows both sides, so the median is of each turn's own ratio.
func TestReport(t *testing.T) {
	s, err := scenario.Parse("x", []byte(`
about: About.
contenders: [{name: a}, {name: b}, {name: absent}]
figures:
  - {what: ratio, measure: cpu, of: a, to: b, at_most: 1.25}
  - {what: each turn, measure: cpu, of: a, to: b, at_most: 1.25, always: true}
  - {what: difference, measure: cpu, of: a, minus: b, per: 2, at_least: 2}
  - {what: not measured, measure: cpu, of: a, to: absent}
`))
	if err != nil {
		t.Fatal(err)
	}
	o := outcome{Scenario: s, notes: map[string]string{"absent": "left out"}, samples: map[string][]sample{
		"a": {{"cpu": 13, "failed": 0}, {"cpu": 22, "failed": 7}, {"cpu": 15, "failed": 0}},
		"b": {{"cpu": 10}, {"cpu": 20}, {"cpu": 12}},
	}}
	var got strings.Builder
	o.write(&got)
	const want = `
## x

About.

| what | figure | aim |  |
|---|---|---|---|
| ratio | 1.25 (1.1 to 1.3) | ≤ 1.25 | holds |
| each turn | 1.25 (1.1 to 1.3) | ≤ 1.25 | falls short |
| difference | 1.5 (1 to 1.5) | ≥ 2 | falls short |

| contender | server µs | failed calls |
|---|---|---|
| a | 15 | 7 |
| b | 12 |  |
| absent |  |  |

absent: left out
`
	if got.String() != want {
		t.Errorf("got%s\nwant%s", &got, want)
	}
}

func TestTableRefusesHitsBeyondItsLimit(t *testing.T) {
	const contender = `{"Keys": 1, "Hits": 2, "Over": 1000000000, "Windows": [{"Limit": 1, "Per": 60000000000}]}`
	if err := measureTable(strings.NewReader(contender), new(bytes.Buffer)); err == nil || !strings.Contains(err.Error(), "denied") {
		t.Errorf("error %v, want one about a denied hit", err)
	}
}

func TestPartitionsAreThoseOfANode(t *testing.T) {
	if partitions != server.Partitions {
		t.Errorf("the table has %d partitions, a node's has %d", partitions, server.Partitions)
	}
}

func TestParse(t *testing.T) {
	for _, args := range [][]string{{"-only", "("}, {"-pairs", "-1"}, {"stray"}} {
		if o, err := parse(args, &bytes.Buffer{}); err == nil {
			t.Errorf("parse %q = %+v, want an error", args, o)
		}
	}
	o, err := parse([]string{"-only", "^unary", "-for", "3s"}, &bytes.Buffer{})
	if err != nil || !o.only.MatchString("unary") || o.only.MatchString("x-unary") || o.period != 3*time.Second {
		t.Errorf("parse = %+v, %v", o, err)
	}
}

// The servers' logs are kept if a run failed, and only then, as they may say why.
func TestLogsOfAFailedRunAreKept(t *testing.T) {
	for _, c := range []struct {
		err  error
		kept bool
	}{{nil, false}, {context.Canceled, false}, {errors.New("a node has ended"), true}} {
		dir := t.TempDir()
		err := tidy(dir, c.err)
		if entries, _ := filepath.Glob(dir); (len(entries) == 1) != c.kept {
			t.Errorf("%v: there is %q, want it kept: %v", c.err, entries, c.kept)
		}
		if !errors.Is(err, c.err) || c.kept && !strings.Contains(err.Error(), dir) {
			t.Errorf("%v became %v", c.err, err)
		}
	}
}
