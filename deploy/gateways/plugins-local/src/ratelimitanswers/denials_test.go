package ratelimitanswers

import (
	"net/http"
	"testing"
	"time"
)

func TestWhichRequestsRecheckADenial(t *testing.T) {
	const ms = time.Millisecond
	type step struct {
		at      time.Duration
		repeats bool
	}
	for name, c := range map[string]struct {
		retryAfter string
		steps      []step
	}{
		"one a second":              {"60", []step{{999 * ms, true}, {1000 * ms, false}, {1999 * ms, true}, {2000 * ms, false}}},
		"all in the last second":    {"60", []step{{59_000 * ms, false}, {59_001 * ms, false}}},
		"one of a flood":            {"1", []step{{1 * ms, false}, {2 * ms, true}, {1000 * ms, false}}},
		"all that come after a gap": {"1", []step{{50 * ms, false}, {51 * ms, false}}},
	} {
		ds, req := newDenials(), &request{keyHash: 1}
		ds.store(newDenial(req, http.Header{"Retry-After": {c.retryAfter}}, "", 0, 0))
		for _, s := range c.steps {
			if repeats := ds.toRepeat(req, beforeForwardAuth, s.at) != nil; repeats != s.repeats {
				t.Errorf("%s: at %v the denial is repeated: %v", name, s.at, repeats)
			}
		}
	}
}

func TestAFullSetDropsTheDenialThatEndsFirst(t *testing.T) {
	ds := newDenials()
	waits := []string{"60", "10", "60", "60", "5"}
	for i, wait := range waits {
		ds.store(newDenial(&request{keyHash: uint64(i * denialSets)}, http.Header{"Retry-After": {wait}}, "", 0, 0))
	}
	for i, wait := range waits {
		if found := ds.find(&request{keyHash: uint64(i * denialSets)}, 0) != nil; found != (wait != "10") {
			t.Errorf("the denial with a wait of %s s is found: %v", wait, found)
		}
	}
}
