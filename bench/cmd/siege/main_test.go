package main

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/bench/internal/audit"
	"github.com/overten/sluice/bench/internal/gateway"
	"github.com/overten/sluice/bench/internal/verdict"
)

func TestParse(t *testing.T) {
	o, err := parse([]string{"chaos", "-short", "-only", "kill|gone", "-o", "json"}, io.Discard)
	if err != nil || o.keys != 1000 || o.seed == 0 || !o.format.IsJSON() {
		t.Fatalf("parse = %+v, %v", o, err)
	}
	if got := o.selected(); len(got) != 1 || got[0].name != "kill" {
		t.Errorf("selected are %+v, want kill: neither kill-restart, nor gone, which is not short", got)
	}
	for _, args := range [][]string{{"-repeat", "0"}, {"-rate", "0"}, {"-keys", "1"}, {"-window", "-1s"}, {"-o", "xml"}, {"-only", "("}, {"-only", "upgrade"}, {"kill"}} {
		if _, err := parse(append([]string{"chaos"}, args...), io.Discard); err == nil || !strings.Contains(err.Error(), args[0]) {
			t.Errorf("parse(%q): error %v, want one that names it", args, err)
		}
	}
	if _, err := parse([]string{"-short"}, io.Discard); err != errUsage {
		t.Errorf("without a command: error %v", err)
	}
}

func TestWindows(t *testing.T) {
	for _, c := range []struct {
		args []string
		long bool
		want []time.Duration
	}{
		{[]string{"chaos"}, false, []time.Duration{longWindow, longWindow, longWindow, shortWindow}},
		{[]string{"chaos"}, true, []time.Duration{longWindow, shortWindow}},
		{[]string{"chaos", "-short"}, false, []time.Duration{longWindow}},
		{[]string{"chaos", "-window", "1m", "-repeat", "2"}, true, []time.Duration{time.Minute, time.Minute}},
	} {
		o, err := parse(c.args, io.Discard)
		if got := o.windows(disturbance{long: c.long}); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%q, long %v: %v, %v, want %v", c.args, c.long, got, err, c.want)
		}
	}
}

func TestDisturbancesAreBounded(t *testing.T) {
	for _, d := range slices.Concat(chaos, rehearse) {
		if d.bounds.Over.Splits() && d.minMembers > 1 {
			t.Errorf("%s: a side that refuses admits nothing twice", d.name)
		}
		if d.bounds.Failures == verdict.AllFail && d.bounds.Agreed == 0 && !d.kept {
			t.Errorf("%s has no bound on failed calls, though nodes run all the time", d.name)
		}
		if (d.packetLoss || d.faultyDisk) && d.network != needed {
			t.Errorf("%s would change the machine's own firewall or mounts", d.name)
		}
		if d.short && d.network == needed && !d.bounds.Over.Splits() { // there is no other way to split a cluster
			t.Errorf("%s is part of the short form, and is left out on machines without namespaces", d.name)
		}
	}
}

func TestAnswersMustBeHonest(t *testing.T) {
	degraded := audit.Finding{Degraded: true}
	for _, c := range []struct {
		window time.Duration
		key    gateway.KeyEvidence
		want   string // "": all holds
	}{
		{shortWindow, gateway.KeyEvidence{}, ""},
		{shortWindow, gateway.KeyEvidence{Finding: degraded, Orphan: true}, ""},
		{longWindow, gateway.KeyEvidence{Finding: degraded}, ""},
		{shortWindow, gateway.KeyEvidence{Finding: degraded}, "1 keys were answered degraded"},
		{longWindow, gateway.KeyEvidence{Orphan: true}, "1 keys were never answered degraded"},
	} {
		s := newStage(options{}, disturbance{bounds: bounds{Over: verdict.Orphans}}, 1, c.window)
		s.checkHonest([]gateway.KeyEvidence{c.key})
		if got, _, _ := strings.Cut(strings.Join(s.result.Broken, "; "), ","); got != c.want {
			t.Errorf("%v, %+v: %q, want %q", c.window, c.key, got, c.want)
		}
	}
}
