package lookup

import (
	"context"
	"errors"
	"time"

	"github.com/overten/sluice/customer/policy"
)

// This file finds the plans of many organizations at once, for reading and setting their usage. Unlike
// GetOrganization, it doesn't count as a use of their keys. Otherwise a nightly report on all customers
// would make the cache refresh all of them for ten TTLs.

const (
	// peerWait is how long Organizations waits for other caches.
	peerWait = 2 * time.Second
	// refreshWait is how long it waits for the application, before it uses outdated answers.
	refreshWait = time.Second
)

var errIncomplete = errors.New("a node that may have the organization in its lookup cache is not responding")

// Organizations returns what this and all other caches know about up to MaxBatch organizations, in the
// order of ids. Each Answer is like that of GetOrganization, but is zero if no cache knows the
// organization. For one that p lists, it has the policy's tier with the application's quota and status.
//
// Outdated answers are looked up again, in one batch, unless agrees says that the caller has the same plan
// for ids[i]. If the application doesn't respond in time, they are used as they are.
//
// The error says that another cache hasn't responded. The answers are still valid then, but an
// organization without one may be cached there.
func (c *Cache) Organizations(ctx context.Context, p *policy.Policy, ids []string, agrees func(i int, cached *policy.Organization) bool) ([]Answer, error) {
	w := c.worker.Load()
	if w == nil || p.KeyLookup() == nil {
		return make([]Answer, len(ids)), nil
	}
	return w.organizations(ctx, p, ids, agrees)
}

func (w *worker) organizations(ctx context.Context, p *policy.Policy, ids []string, agrees func(int, *policy.Organization) bool) ([]Answer, error) {
	answers, hashes := make([]Answer, len(ids)), make([]Hash, len(ids))
	for i, id := range ids {
		hashes[i] = organizationHash(id)
	}
	var err error
	if outdated := w.notCurrent(p, hashes); len(outdated) > 0 && w.config.Members != nil {
		ctx, cancel := context.WithTimeout(ctx, peerWait)
		defer cancel()
		if !w.copyMembersOf(ctx, outdated, w.now()-idleTTLs*p.KeyLookup().TTL) {
			err = errIncomplete
		}
	}
	var doubted []Hash
	for i := range hashes {
		if last := w.peekOrganization(p, &hashes[i]).last; !last.Answered || !agrees(i, &last.Organization) {
			doubted = append(doubted, hashes[i])
		}
	}
	w.refreshOrganizations(ctx, p, doubted)
	for i := range hashes {
		answers[i] = w.peekOrganization(p, &hashes[i]).last
	}
	return answers, err
}

// peekOrganization is useOrganization without the use.
func (w *worker) peekOrganization(p *policy.Policy, organization *Hash) organizationState {
	e, s := w.table.lockNewestMember(organization)
	if e == nil {
		return organizationState{}
	}
	defer s.mu.Unlock()
	return w.organizationState(e, p, w.now())
}

// notCurrent returns the organizations about which this cache has no current answer.
func (w *worker) notCurrent(p *policy.Policy, organizations []Hash) (outdated []Hash) {
	for i := range organizations {
		if !w.peekOrganization(p, &organizations[i]).current {
			outdated = append(outdated, organizations[i])
		}
	}
	return outdated
}

// refreshOrganizations looks up the newest member of each organization without a current answer. If that
// key has been deleted or moved, it goes on with the next one.
func (w *worker) refreshOrganizations(ctx context.Context, p *policy.Policy, organizations []Hash) {
	ctx, cancel := context.WithTimeout(ctx, refreshWait)
	defer cancel()
	tried := make(map[*entry]bool)
	for ctx.Err() == nil && !w.health.condition(w.now()).seemsDown {
		var members []*entry
		organizations = w.notCurrent(p, organizations)
		for i := range organizations {
			if e := w.table.members.firstOf(&organizations[i]); e != nil && !tried[e] {
				tried[e], members = true, append(members, e)
			}
		}
		if len(members) == 0 {
			return
		}
		w.lookUpAgain(ctx, members)
	}
}
