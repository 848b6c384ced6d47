package lookup

import (
	"context"
	"time"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
)

// The application can only be asked about keys, so an organization is known through its members: the
// cached keys whose entries describe it. The newest answer counts. A call that names the organization
// is a use of that member, which keeps it refreshed.
//
// Without a current answer, a search looks up the newest members again. If there are none, it copies
// members from other caches first. A miss is not remembered, so a new organization is found at once.

const (
	// membersAtOnce is how many members are looked up or copied together, in case the newest was
	// deleted or has moved.
	membersAtOnce = 8
	// maxSearches limits the running searches for organizations without a cached member. Others may
	// go up to twice that, so that a flood of unknown IDs can't keep them out.
	maxSearches = 4 * MaxBatch
)

// A MemberSource returns the result of [Cache.Members] from all other caches, by the end of ctx. It
// gets up to MaxBatch hashes. complete says that every cache has responded.
type MemberSource func(ctx context.Context, p *policy.Policy, organizations []Hash) (members []KnownKey, complete bool)

// A search is the attempt to get a current answer about an organization.
type search struct {
	organization Hash
	done         chan struct{}
	copied       chan bool // receives whether every other cache has responded
	exhaustive   bool      // no cache has further members; valid once done is closed
}

// An organizationState is what the cache has about an organization at one moment.
type organizationState struct {
	last      Answer // zero if it is active, and too old or invalid under the policy
	hasMember bool
	current   bool // last may be used without a lookup
}

// GetOrganization is Get for a call that names an organization which p doesn't list, without any of
// its keys. It finds every organization of which this or another cache has a key, and never blocks.
//
// The Answer's Tier and Status are the organization's. If no cache knows the organization, the Answer
// is Answered, with the Status Unknown and an empty Organization.Name. id is neither kept nor logged.
func (c *Cache) GetOrganization(p *policy.Policy, id string) (Answer, *Pending) {
	w := c.worker.Load()
	if w == nil {
		return Answer{}, nil
	}
	hash, now := organizationHash(id), w.now()
	state := w.useOrganization(p, &hash, now)
	switch {
	case state.current:
		return state.last, nil
	case !state.hasMember && w.config.Members == nil:
		return unknownKey, nil
	}
	s := w.startSearch(hash, state.hasMember, w.config.Members != nil)
	if state.last.Answered && w.health.condition(now).down {
		return state.last, nil
	}
	if s == nil {
		return Answer{}, nil
	}
	return Answer{}, &Pending{worker: w, search: s, done: s.done, known: state.last.Answered}
}

// useOrganization returns the state of an organization, and counts as a use of its newest member.
func (w *worker) useOrganization(p *policy.Policy, organization *Hash, now instant) organizationState {
	e, s := w.table.lockNewestMember(organization)
	if e == nil {
		return organizationState{}
	}
	defer s.mu.Unlock()
	w.useLocked(s, e, now)
	return w.organizationState(e, p, now)
}

func (w *worker) organizationState(e *entry, p *policy.Policy, now instant) organizationState {
	state, age := organizationState{hasMember: true}, now-e.asked
	o, err := account.Organization(p, e.record.text(organizationText), e.record.organizationTerms())
	if o.Status != policy.Active || err == nil && age <= p.KeyLookup().MaxStale { // as in entry.answer
		state.last = Answer{Answered: true, Status: o.Status, Tier: o.Tier, Organization: o, OrganizationOnly: true}
		state.current = w.isCurrent(e, now)
	}
	return state
}

// organizationAnswer is Answer for the Pending of an organization.
func (l *Pending) organizationAnswer(p *policy.Policy) Answer {
	w, ended := l.worker, false
	select {
	case <-l.done:
		ended = true
	default:
	}
	now := w.now()
	switch state := w.useOrganization(p, &l.search.organization, now); {
	case ended && !state.hasMember && l.search.exhaustive:
		return unknownKey
	case ended || state.current || w.fallsBack(p, now):
		return state.last
	case state.hasMember:
		w.health.unverified("a request could not wait for the lookup of its organization: "+slowLookupFix, now)
	}
	return Answer{}
}

// startSearch returns a running search, or nil if there are too many.
func (w *worker) startSearch(organization Hash, hasMember, askOthers bool) *search {
	if n := w.searches.Add(1); n > 2*maxSearches || n > maxSearches && !hasMember {
		w.searches.Add(-1)
		return nil
	}
	s := &search{organization: organization, done: make(chan struct{}), copied: make(chan bool, 1), exhaustive: true}
	go func() { // not one of w.tasks, because stop may already be waiting for those
		defer close(s.done)
		defer w.searches.Add(-1)
		if !w.refreshMembers(&s.organization) && askOthers {
			s.exhaustive = w.awaitCopies(s)
			w.refreshMembers(&s.organization)
		}
	}()
	return s
}

// refreshMembers looks up an organization's members until the newest has a current answer, or its
// lookup has failed. It reports whether the organization still has a member.
func (w *worker) refreshMembers(organization *Hash) bool {
	var tried *entry
	for {
		e, s := w.table.lockNewestMember(organization)
		if e == nil {
			return false
		}
		current := w.organizationState(e, w.policy.Load(), w.now()).current
		s.mu.Unlock()
		if current || e == tried {
			return true
		}
		tried = e
		w.lookUpAgain(w.ctx, w.table.members.newest(organization, membersAtOnce))
	}
}

// lookUpAgain looks up known keys, and waits for the outcome or until ctx ends.
func (w *worker) lookUpAgain(ctx context.Context, entries []*entry) {
	var lookups []chan struct{}
	for _, e := range entries {
		s, now := w.table.lock(&e.hash), w.now()
		if e.record.exists() && s.rejection(&e.hash, now) == nil {
			lookups = append(lookups, w.awaitLocked(s, e, now).done) // there is always room for a known key
		}
		s.mu.Unlock()
	}
	for _, done := range lookups {
		select {
		case <-done:
		case <-ctx.Done():
		case <-w.ctx.Done():
		}
	}
}

// awaitCopies has copyMembers handle s, and reports whether every other cache has responded.
func (w *worker) awaitCopies(s *search) bool {
	w.wantCopies <- s // it has room for all searches
	select {
	case complete := <-s.copied:
		return complete
	case <-w.ctx.Done():
		return false
	}
}

// copyMembers asks Config.Members for the searches that wait, one batch at a time, until the worker
// stops.
func (w *worker) copyMembers() {
	for {
		select {
		case s := <-w.wantCopies:
			searches := []*search{s}
			for len(searches) < MaxBatch && len(w.wantCopies) > 0 {
				searches = append(searches, <-w.wantCopies)
			}
			w.copyMembersFor(searches)
			time.Sleep(minGap)
		case <-w.ctx.Done():
			return
		}
	}
}

func (w *worker) copyMembersFor(searches []*search) {
	var organizations []Hash
	seen := make(map[Hash]bool)
	for _, s := range searches {
		if !seen[s.organization] {
			seen[s.organization], organizations = true, append(organizations, s.organization)
		}
	}
	ctx, cancel := context.WithTimeout(w.ctx, borrowTimeout)
	defer cancel()
	complete := w.copyMembersOf(ctx, organizations, w.now())
	for _, s := range searches {
		s.copied <- complete
	}
}

// copyMembersOf copies the newest members of the organizations from the other caches, and reports
// whether all of those have responded. Keys that are new to this cache count as last used at used.
func (w *worker) copyMembersOf(ctx context.Context, organizations []Hash, used instant) (complete bool) {
	p, asked := w.policy.Load(), w.now()
	members, complete := w.config.Members(ctx, p, organizations)
	for _, k := range members {
		if r, ok := recordOf(p, &k.Answer); ok {
			w.keepCopy(&k, r, asked-k.Age, used)
		}
	}
	return complete
}

// keepCopy adds another cache's key as an idle key, unless this cache knows better.
func (w *worker) keepCopy(k *KnownKey, r record, asked, used instant) {
	s := w.table.lock(&k.Hash)
	defer s.mu.Unlock()
	e, taken := s.find(&k.Hash)
	if e == nil {
		e = &entry{hash: k.Hash, identity: k.Key.ID, partition: k.Key.Partition, used: used}
	}
	if taken || !s.isNews(e, asked) {
		return
	}
	s.entries[slotOf(&k.Hash)] = e
	w.table.setLocked(s, e, r, asked)
	e.doubtful = w.feed.Load() != nil
}

// Members returns what another cache needs to answer for an organization, given the SHA-256 of its
// ID: the member with the newest answer, and a few more if that answer is out of date.
func (c *Cache) Members(organization Hash) (members []KnownKey) {
	w := c.worker.Load()
	if w == nil {
		return nil
	}
	entries := w.table.members.newest(&organization, membersAtOnce)
	for _, e := range entries {
		if k, ok := c.Known(e.hash); ok {
			if members = append(members, k); k.Age < w.settings().TTL {
				return members
			}
		}
	}
	if len(entries) == membersAtOnce { // if all of these are gone, the next query must get others
		w.startSearch(organization, true, false)
	}
	return members
}
