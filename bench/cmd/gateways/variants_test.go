package main

import (
	"bufio"
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/overten/sluice/limiter/contract"
)

// The API counts by path, so a path must stand for the key that a node reads from the request.
func TestEachRequestHasTheKeyOfItsPath(t *testing.T) {
	tr := trial{subjects[0], shortVariants[0]}
	policy := floodPolicy([]trial{tr})
	random, spellings := map[string]bool{}, map[string]bool{}
	for _, next := range tr.sources(500) {
		for range 2 {
			text := next()
			r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(text)))
			if err != nil {
				t.Fatal(err)
			}
			key := contract.APIKey(r.Header.Get("Authorization"), r.Header.Get("X-Api-Key"))
			if r.URL.Path == tr.path(unknown) {
				random[key] = true
				continue
			}
			if key != keyPrefix+strings.TrimPrefix(r.URL.Path, "/api/") || !strings.Contains(policy, listed(key, "free")) {
				t.Fatalf("a node reads the key %q from %q", key, text)
			}
			if key == tr.key(busy(0)) {
				spellings[string(text)] = true
			}
		}
	}
	if len(random) != 20 || random[""] {
		t.Errorf("10 connections sent two random keys each, and these were %v", random)
	}
	if len(spellings) < 50 {
		t.Errorf("a key was sent in only %d spellings", len(spellings))
	}
}

func TestShortFormFloodsEachSubjectWithAndWithoutNodes(t *testing.T) {
	states := map[string][]nodeState{}
	last := healthy
	for _, tr := range (&floodCommand{short: true}).trials() {
		if tr.variant.nodes < last {
			t.Errorf("%v needs more of the nodes than the trial before it has left", tr)
		}
		last = tr.variant.nodes
		states[tr.subject.Name] = append(states[tr.subject.Name], last)
	}
	for _, s := range subjects {
		got := states[s.Name]
		if len(got) == 0 || got[len(got)-1] != allStopped || s.outageOnly != (got[0] == allStopped) {
			t.Errorf("%s is flooded with nodes in the states %v", s.Name, got)
		}
	}
}
