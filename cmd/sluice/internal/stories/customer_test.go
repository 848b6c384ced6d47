package stories

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/overten/sluice/cmd/sluice/internal/stacktest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/limiter"
)

// A shape says where a customer's limits are.
type shape string

const (
	alone            shape = "no organization"
	member           shape = "own limits in an organization"
	organizationOnly shape = "organization-only key"
)

// A source says where Sluice finds a customer.
type source string

const (
	listed             source = "listed"
	lookedUp           source = "looked up"
	listedOrganization source = "looked up in a listed organization"
	customLimits       source = "looked up with custom limits"
	inBoth             source = "listed, with its status in the database"
	announced          source = "cached from the feed before its first request"
)

// sources returns those that a customer with this shape and plan can have.
func (w *world) sources(s shape, plan *limiter.Tier) []source {
	all := []source{lookedUp, listed}
	if w.hasFeed { // which changes nothing for listed keys
		all = []source{lookedUp, announced}
	}
	if w.story.fallback != "" {
		all = []source{lookedUp}
	}
	if w.story.needsDatabase {
		all = slices.DeleteFunc(all, func(s source) bool { return s == listed })
	}
	if w.story.changesStatus {
		all = append(all, inBoth)
	}
	if s != alone {
		all = append(all, listedOrganization)
	}
	if !plan.HasCalendarWindows() { // custom limits can't have a monthly quota
		all = append(all, customLimits)
	}
	return all
}

// A placement says which nodes hold the counts of a customer's keys and of its organization.
type placement struct{ keys, organization int }

// On three nodes, proxies call the entry node, and workers call the worker node.
const entryNode, doomedNode, workerNode = stacktest.EntryNode, 1, 2

// placements returns each relation that matters between the entry node and the holders of a
// customer's counts. They also include each relation to the node that a story loses.
func (w *world) placements(s shape) []placement {
	switch {
	case len(w.Nodes) == 1:
		return []placement{{0, 0}}
	case s == alone:
		return []placement{{keys: 1}, {keys: 0}}
	case w.hasFeed && !w.story.needsFeed: // to save time, as the story has all of them without the feed
		return []placement{{1, 2}, {0, 1}}
	}
	return []placement{{1, 2}, {1, 1}, {1, 0}, {0, 1}, {0, 0}}
}

// An account is what the policy or the application's database says about a customer.
type account struct {
	shape                 shape
	plan, keyTier         string // as in story
	signedUp              bool   // until then the application has none of its keys
	keySuspended          bool   // only the first key
	statusUnknown         bool   // only of the first key
	keyDeleted            bool   // only the first key
	organizationSuspended bool
	quota                 map[string]int // next to the plan, in the application's database
}

type whichKey int

const (
	first   whichKey = iota
	sibling          // shares the plan, so without an organization it is the first key again
)

// A customer is one combination for which a story must hold.
type customer struct {
	account
	startedAs shape
	source    source
	placement placement
	way       *way

	keys         [2]string // by whichKey
	organization string    // its ID
	leases       map[string]string
	send         sender
	failed       bool // it takes no further steps
}

// addCustomers adds every combination that the story can happen to.
func (w *world) addCustomers() {
	s := w.story
	plan, _ := w.policy.Tier(s.plan)
	shapes := s.shapes
	if shapes == nil {
		shapes = []shape{alone, member, organizationOnly}
	}
	for _, way := range ways {
		for _, shape := range shapes {
			if !way.supports(s, shape) {
				continue
			}
			for _, source := range few(w.sources(shape, plan)) {
				for _, at := range few(w.placements(shape)) {
					w.addCustomer(&customer{
						shape: shape, plan: s.plan, keyTier: cmp.Or(s.keyTier, "roomy"),
						startedAs: shape, source: source, placement: at, way: way, leases: map[string]string{},
					})
				}
			}
		}
	}
}

// few returns all, or only the first under the race detector.
func few[T any](all []T) []T { return all[:racetest.Few(len(all))] }

func (w *world) addCustomer(c *customer) {
	c.signedUp = !w.story.beforeSignUp && c.source != announced
	c.keys[first] = w.nameHeldBy(c.placement.keys, keyPrefix, w.hasher.Key)
	c.keys[sibling] = c.keys[first]
	if c.shape != alone {
		c.keys[sibling] = w.nameHeldBy(c.placement.keys, keyPrefix, w.hasher.Key)
		c.organization = w.nameHeldBy(c.placement.organization, "org_", w.hasher.Organization)
	}
	w.customers = append(w.customers, c)
	for _, key := range c.keys {
		w.byKey[key] = c
	}
}

// nameHeldBy returns a new name whose count is on this node.
func (w *world) nameHeldBy(node int, prefix string, hash func(string) limiter.Key) string {
	for {
		w.names++
		if name := fmt.Sprint(prefix, w.names); w.holders[hash(name).Partition] == stacktest.NodeName(node) {
			return name
		}
	}
}

// request returns a request of the customer. Without a run ID it gets a new one.
func (c *customer) request(k kind, by whichKey, runID string) request {
	return request{kind: k, key: c.keys[by], runID: cmp.Or(runID, rand.Text()), idempotencyKey: rand.Text()}
}

// namedOrganization returns the organization that the customer's own code must name in its calls,
// or "". Only keys with limits of their own need that.
func (c *customer) namedOrganization() string {
	if c.startedAs == member {
		return c.organization
	}
	return ""
}

func statusName(suspended bool) string {
	if suspended {
		return "suspended"
	}
	return "active"
}

func (c *customer) distinctKeys() []string { return slices.Compact(slices.Clone(c.keys[:])) }

func (c *customer) keyStatus(key string) string {
	if c.statusUnknown && key == c.keys[first] {
		return "terminated"
	}
	return statusName(c.keySuspended && key == c.keys[first])
}

// policyOrganization returns the policy file's line for the customer's organization, or "".
func (c *customer) policyOrganization() string {
	if c.shape == alone || c.source != listed && c.source != inBoth && c.source != listedOrganization {
		return ""
	}
	return fmt.Sprintf("  %s: {tier: %s, status: %s}\n", c.organization, c.plan, statusName(c.organizationSuspended && c.source != inBoth))
}

// policyKey returns the policy file's line for one of the customer's keys.
func (c *customer) policyKey(key string) string {
	fields := fmt.Sprintf("tier: %q", cmp.Or(c.ownTier(), policy.OrganizationTier))
	if c.shape != alone {
		fields += ", organization: " + c.organization
	}
	if c.source == listed {
		fields += ", status: " + c.keyStatus(key)
	}
	return fmt.Sprintf("  - {sha256: %q, %s}\n", policy.HashKey(key), fields)
}

// ownTier returns the tier of the customer's keys, or "" if they have none.
func (c *customer) ownTier() string {
	return map[shape]string{alone: c.plan, member: c.keyTier}[c.shape]
}

// entry returns what the application says about one of the customer's keys, or "" if it doesn't
// have the key.
func (c *customer) entry(key string, p *policy.Policy) string {
	if !c.signedUp || c.keyDeleted && key == c.keys[first] {
		return ""
	}
	fields := func(tierName, status string) map[string]any {
		all := map[string]any{"status": status}
		switch tier, ok := p.Tier(tierName); {
		case ok && c.source == customLimits:
			all["limits"] = limitsOf(tier)
		case ok:
			all["tier"] = tierName
		}
		return all
	}
	entry := fields(c.ownTier(), c.keyStatus(key))
	if c.shape == alone {
		entry["quota"] = c.quota
	} else {
		organization := fields(c.plan, statusName(c.organizationSuspended))
		if c.source == listedOrganization {
			organization = fields("tight", "active") // the policy overrides both
		}
		organization["id"], organization["quota"], entry["organization"] = c.organization, c.quota, organization
	}
	text, _ := json.Marshal(entry)
	return string(text)
}

// limitsOf returns one of the stories' tiers as custom limits.
func limitsOf(t *limiter.Tier) string {
	requests, tokens := t.Windows()[0], t.Meter(meter).Windows()[0]
	return fmt.Sprintf("=%d/%s;%d;%s=%d/%s",
		requests.Limit, limiter.FormatPeriod(requests.Per), t.Concurrent(), meter, tokens.Limit, limiter.FormatPeriod(tokens.Per))
}
