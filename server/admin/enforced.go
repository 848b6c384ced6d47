package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// A change in the application's database reaches each node's cache at another time, and nodes can't see
// the cache of a sluice gateway at all. This file works out which answer about a key is being enforced.

// changeMargin is how much longer than the ttl a change may take, and how long it takes with the feed.
const changeMargin = 2 * time.Second

// cachedAnswers is what the nodes have cached about one key or organization.
type cachedAnswers struct {
	all        []*cachedAnswer // the newest first; a node can have several about an organization
	unanswered []string        // nodes that did not respond, each with the reason
}

func (c *cachedAnswers) newest() *cachedAnswer {
	if len(c.all) == 0 {
		return nil
	}
	return c.all[0]
}

// cachedAbout asks all nodes about a looked-up key or organization.
func (s *service) cachedAbout(ctx context.Context, n *names, of subject) *cachedAnswers {
	if of.organization == "" {
		return s.findCached(ctx, n, peer.Query{Hashes: []lookup.Hash{of.sha256}})
	}
	answers := s.findCached(ctx, n, peer.Query{SearchCache: true, Keys: []limiter.Key{of.key}})
	// The entry of a revoked key may leave out the tier. That is not a version of the organization.
	described := slices.DeleteFunc(slices.Clone(answers.all), func(c *cachedAnswer) bool {
		return c.Organization.Tier == nil && c.Organization.Status == policy.Active
	})
	if len(described) > 0 {
		answers.all = described
	}
	return answers
}

// findCached returns the cached answers that match q, including those about keys from the feed.
func (s *service) findCached(ctx context.Context, n *names, q peer.Query) *cachedAnswers {
	byNode, unanswered := s.findByNode(ctx, q)
	c := &cachedAnswers{unanswered: unanswered}
	for node, keys := range byNode {
		for _, k := range keys {
			if k.Answer != nil {
				c.all = append(c.all, n.cachedAnswerOf(k, node))
			}
		}
	}
	slices.SortFunc(c.all, func(a, b *cachedAnswer) int { return cmp.Or(cmp.Compare(a.age, b.age), cmp.Compare(a.node, b.node)) })
	return c
}

// An enforcement compares the application's current answer about a subject with the cached ones.
type enforcement struct {
	subject  subject
	database *cachedAnswer // nil: problem says why it is not known
	problem  error

	inForce    []*cachedAnswer // used without a new lookup, the newest first
	expired    []*cachedAnswer // used only if a new lookup fails
	unanswered []string

	within  time.Duration // how long a change can take
	hasFeed bool          // the feed works, so changeMargin is usual
}

// enforcementOf asks the application and, unless of has their answers, all nodes.
func (s *service) enforcementOf(ctx context.Context, n *names, of subject) *enforcement {
	if of.answers == nil {
		of.answers = s.cachedAbout(ctx, n, of)
	}
	of.cached = cmp.Or(of.answers.newest(), of.cached)
	e := &enforcement{subject: of, unanswered: of.answers.unanswered, within: n.changeTime(), hasFeed: s.feedWorks()}
	e.database, e.problem = s.askAbout(ctx, &of)
	lookupFails := e.problem != nil && !errors.Is(e.problem, errMemberLeft)
	for _, c := range of.answers.all {
		if lookupFails || c.age <= e.within {
			e.inForce = append(e.inForce, c)
		} else {
			e.expired = append(e.expired, c)
		}
	}
	return e
}

// changeTime returns how long a change in the application's database can take to be enforced.
func (n *names) changeTime() time.Duration { return n.policy.KeyLookup().TTL + changeMargin }

func (s *service) feedWorks() bool {
	status := s.Lookups.Status()
	return status != nil && status.Feed != nil && status.Feed.Failure == "" && status.Feed.Lag <= changeMargin
}

// hadRequest reports whether a node has counted a request of the subject in the last period. Nodes
// don't count the requests of a key that they reject, and remember two minutes at most.
func (s *service) hadRequest(ctx context.Context, n *names, of subject, period time.Duration) bool {
	counted := of.key
	if of.cached != nil {
		counted = n.countedKey(of, of.resolution())
	}
	k, found := s.recent(ctx, counted.ID.String())[counted.ID]
	return found && k.Last <= period && (counted == of.key || k.SHA256 == of.sha256)
}

// shown returns the answer that stands for all nodes, or nil if there is none. If they disagree, it is
// the newest one that allows requests.
func (e *enforcement) shown() *cachedAnswer {
	if len(e.inForce) == 0 {
		return cmp.Or(e.database, e.subject.cached)
	}
	c := e.inForce[max(0, slices.IndexFunc(e.inForce, e.allows))]
	if e.database != nil && !e.differs(c, e.database) {
		return e.database // it has the current names
	}
	return c
}

func (e *enforcement) allows(c *cachedAnswer) bool { return e.planOf(c).status == policy.Active }

// differs reports whether requests are treated differently under the two answers. b may be nil.
func (e *enforcement) differs(a, b *cachedAnswer) bool {
	if b == nil {
		return true
	}
	x, y := e.planOf(a), e.planOf(b)
	return x.status != y.status || x.status == policy.Active && x != y
}

// deniedEverywhere reports whether there is no sign that a node or gateway still allows requests. A node
// without an answer would look the key up, and one that can't reach the application uses an expired answer.
func (s *service) deniedEverywhere(ctx context.Context, n *names, e *enforcement) bool {
	if e.database == nil || e.allows(e.database) || len(e.unanswered) > 0 || slices.ContainsFunc(e.subject.answers.all, e.allows) {
		return false
	}
	period := e.within
	if e.hasFeed {
		period = changeMargin
	}
	return !s.hadRequest(ctx, n, e.subject, period) // a gateway may lag behind all nodes
}
