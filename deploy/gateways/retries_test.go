//go:build gateways

package gateways_test

import (
	"os/exec"
	"testing"

	"github.com/overten/sluice/proto/rpcerror"
)

// A client may try to choose the idempotency key, or to have a proxy drop the gateway's.
var (
	choosesKey = []string{"X-Request-Id", "same", "X-Sluice-Idempotency-Key", "same", "X_Sluice_Idempotency_Key", "same"}
	dropsKey   = append([]string{"Connection", "X-Sluice-Idempotency-Key"}, choosesKey...)
)

func failFirstCall(fault error) behavior {
	return func(_ int, earlier callCounts) error { return errorIf(earlier.total == 0, fault) }
}

func TestARetriedCallCountsOnce(t *testing.T) {
	t.Parallel()
	inBothVersions(t, programs, func(t *testing.T, p *program) {
		g, nodes := p.startWithMockNodes(t)
		for _, fault := range []error{errUnknownOutcome, errLost} {
			t.Run(fault.Error(), func(t *testing.T) {
				key := newKey()
				for _, remaining := range []string{"1", "0"} {
					nodes.set(failFirstCall(fault))
					g.send(t, "GET", "/api/items", key, "", dropsKey...).wants(t, 200, "X-RateLimit-Remaining", remaining)
					if calls := nodes.seen().total; calls < 2 {
						t.Errorf("the request made %d calls, want a retry", calls)
					}
				}
				g.send(t, "GET", "/api/items", key, "", dropsKey...).wants(t, 429)
			})
		}
	})
}

func TestARetriedRunTakesOneSlot(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{nginx}, func(t *testing.T, p *program) {
		g, nodes := p.startWithMockNodes(t)
		key := newKey()
		nodes.set(failFirstCall(errLost))
		g.send(t, "POST", "/api/runs/", key, "").wants(t, 200, "X-RateLimit-Remaining", "1")
		g.send(t, "POST", "/api/runs/", key, "").wants(t, 429)
	})
}

// A client that repeats its own headers and URL is counted each time.
func countsRepeatedRequests(t *testing.T, g *gateway) {
	const suffix = "v1/idempotent-auth?idempotency_key=same"
	for _, headers := range [][]string{choosesKey, dropsKey} {
		for path, statuses := range map[string][]int{"/api/": {200, 200, 429}, "/api/runs/": {200, 429}} {
			key := newKey()
			for _, status := range statuses {
				g.send(t, "GET", path+suffix, key, "", headers...).wants(t, status)
			}
		}
	}
}

func TestReleasedFilesCountRepeatedRequests(t *testing.T) {
	t.Parallel()
	inBothVersions(t, programs, func(t *testing.T, p *program) {
		p.texts = p.filesOf(t, beforeIdempotencyKeys)
		node := startNode(t)
		countsRepeatedRequests(t, p.start(t, before(node.Addr(), node.HTTPAddr(), startAPI(t).at)))
	})
}

// filesOf returns the texts of those of the program's files that a commit has.
func (p *program) filesOf(t *testing.T, commit string) map[string]string {
	t.Helper()
	texts := map[string]string{}
	for _, name := range p.files {
		if text, err := exec.Command("git", "show", commit+":./"+name).Output(); err == nil {
			texts[name] = string(text)
		}
	}
	if len(texts) == 0 {
		t.Fatalf("%s has no files for %s", commit, p.name)
	}
	return texts
}

func failAll(int, callCounts) error { return rpcerror.Unavailable("no leader") }

func TestTriesAreCapped(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{nginx}, func(t *testing.T, p *program) {
		g, nodes := p.startWithMockNodes(t)
		nodes.set(failAll)
		g.sendNewKey(t)
		const limit = 5
		if calls := nodes.seen().total; calls > limit {
			t.Errorf("the request made %d calls, want at most %d", calls, limit)
		}
	})
}
