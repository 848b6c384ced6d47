package lookup

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/limiter/policy"
)

// A key that the policy lists is never looked up for a request, so the application can no longer revoke
// it. That is easy to do by accident, for example to raise one customer's limit. overrides finds such
// keys in the background, so that the operator can be told.
type overrides struct {
	last atomic.Pointer[overriddenKeys]
}

// overriddenKeys is the result of a round.
type overriddenKeys struct {
	statuses map[Hash]policy.Status // in the application
	text     string
}

const (
	overridesAtOnce = 100
	overridesGap    = 100 * time.Millisecond // between the requests of a round
)

// update makes one round. Keys that can't be looked up keep their last result.
func (o *overrides) update(w *worker) {
	p, before, found := w.policy.Load(), o.current().statuses, make(map[Hash]policy.Status)
	var listed []Hash
	for hash := range p.AllKeys() {
		if p.Listed(hash).Status != policy.Active {
			continue
		}
		listed = append(listed, hash)
		if status, ok := before[hash]; ok {
			found[hash] = status
		}
	}
	for some := range slices.Chunk(listed, overridesAtOnce) {
		if w.health.condition(w.now()).seemsDown || !askAbout(w, p, some, found) || len(listed) > overridesAtOnce && !w.sleep(overridesGap) {
			break
		}
	}
	result := &overriddenKeys{found, describeOverrides(found)}
	if result.text != "" && result.text != o.current().text {
		w.config.Log.Warn(result.text)
	}
	o.last.Store(result)
}

// askAbout updates found with what the application says about the hashes, and reports whether it has responded.
func askAbout(w *worker, p *policy.Policy, hashes []Hash, found map[Hash]policy.Status) bool {
	reports, ok := w.askAboutListed(p, hashes)
	for i, r := range reports {
		if r.Invalid == nil && r.Status == policy.Unknown {
			delete(found, hashes[i])
		} else {
			found[hashes[i]] = max(r.Status, policy.Active)
		}
	}
	return ok
}

// askAboutListed sends one request past the queue, and keeps what it learns about the policy's organizations.
func (w *worker) askAboutListed(p *policy.Policy, hashes []Hash) (_ []Report, ok bool) {
	c, err := w.openClient()
	if err != nil {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(w.ctx, requestTimeout)
	defer cancel()
	asked := w.now()
	reports, err := c.report(ctx, p, hashes, w.table.lastRecord)
	for i := range reports {
		w.keepAsMember(p, hashes[i], &reports[i].Answer, asked)
	}
	return reports, err == nil
}

func (o *overrides) current() *overriddenKeys { return cmp.Or(o.last.Load(), new(overriddenKeys)) }

// describeOverrides returns a sentence about the keys, or "" if there are none. It names the one with the
// most severe status.
func describeOverrides(found map[Hash]policy.Status) string {
	if len(found) == 0 {
		return ""
	}
	example := slices.MinFunc(slices.Collect(maps.Keys(found)), func(a, b Hash) int {
		return cmp.Or(cmp.Compare(found[b], found[a]), bytes.Compare(a[:], b[:]))
	})
	more := ""
	if len(found) > 1 {
		more = fmt.Sprintf(" and %d more", len(found)-1)
	}
	return fmt.Sprintf("the policy lists keys that the application has too, so the application can't revoke them, "+
		"and their plans there don't apply: the key with hash %s (%v in the application)%s. "+
		"Remove them from the policy's keys, or from the application", shortHash(&example), found[example], more)
}

// Overridden returns the status that the application has for a key that the policy lists, and false if the
// application isn't known to have that key.
func (c *Cache) Overridden(hash Hash) (status policy.Status, ok bool) {
	if w := c.worker.Load(); w != nil {
		status, ok = w.overrides.current().statuses[hash]
	}
	return status, ok
}
