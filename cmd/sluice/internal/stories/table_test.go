package stories

import (
	"fmt"
	"testing"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/stacktest"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/shorttest"
)

func TestMain(m *testing.M) { stacktest.Main(m) }

func TestStories(t *testing.T) {
	for _, s := range stories {
		for _, nodes := range []int{1, 3} {
			for _, hasFeed := range []bool{false, true} {
				if nodes >= s.minNodes && (hasFeed || !s.needsFeed) {
					t.Run(fmt.Sprintf("%s/nodes=%d/feed=%t", s.name, nodes, hasFeed), func(t *testing.T) {
						if nodes > 1 || hasFeed != s.needsFeed {
							shorttest.Skip(t)
						}
						racetest.BubbleOnOneProcessor(t, func(t *testing.T) { newWorld(t, &s, nodes, hasFeed).play() })
					})
				}
			}
		}
	}
}

// A story is what happens to a customer.
type story struct {
	name string
	// plan is the tier that the customer pays for. It is on the organization if there is one, and
	// otherwise on the key.
	plan string
	// keyTier is the tier of keys that have their own limits in an organization. The default is roomy.
	keyTier string
	// fallback is the default tier for on_failure: default_tier. The story then happens only to keys
	// that are not in any cache at the start.
	fallback string
	shapes   []shape // of the customers that it can happen to; nil: all
	minNodes int
	needs    feature // of the way in; see gaps
	steps    []step

	needsDatabase bool // it can't happen to keys that the policy lists
	changesStatus bool // it also happens to listed keys whose status is in the database
	needsFeed     bool // it runs only with the feed of changes
	beforeSignUp  bool // at first the application has none of the customer's keys
}

const tiers = `
tiers:
  basic:   {windows: [{limit: 3}], concurrent: 2, meters: {tokens: [{limit: 1000}]}}
  pro:     {windows: [{limit: 20}], concurrent: 3, meters: {tokens: [{limit: 2000}]}}
  monthly: {windows: [{limit: 4, per: calendar_month}], concurrent: 2, meters: {tokens: [{limit: 1000, per: calendar_month}]}}
  tight:   {windows: [{limit: 2}], concurrent: 1, meters: {tokens: [{limit: 500}]}}
  roomy:   {windows: [{limit: 100, per: 1h}], concurrent: 10, meters: {tokens: [{limit: 10000, per: 1h}]}}
  crowd:   {windows: [{limit: 100000}], any_key: true} # for the one address that all customers' wrong keys come from
`

// Every story starts 150.5 s before the end of a month. Headers are rounded up to whole seconds, so
// the half second keeps the few milliseconds that calls take from changing them.
var (
	monthEnd     = time.Date(2000, time.February, 1, 0, 0, 0, 0, time.UTC)
	nextMonthEnd = monthEnd.AddDate(0, 1, 0)
	start        = monthEnd.Add(-150500 * time.Millisecond)
)

// second returns the X-RateLimit-Reset for n seconds after the start.
func second(n time.Duration) time.Time { return start.Add(n*time.Second + time.Second/2) }

var stories = []story{
	{name: "reach the limit", plan: "basic", steps: []step{
		send{want: passes{limit: 3, left: 2, reset: second(60)}},
		wait(10 * time.Second),
		send{want: passes{limit: 3, left: 1, reset: second(60)}},
		send{by: sibling, want: passes{limit: 3, left: 0, reset: second(60)}},
		send{want: denied{by: thePlan, why: rateLimit, limit: 3, reset: second(60), retryAfter: 50}},
		send{by: sibling, want: denied{by: thePlan, why: rateLimit, limit: 3, reset: second(60), retryAfter: 50}},
		counts{plan: used{requests: 3}, key: used{requests: 2}},
		wait(49 * time.Second),
		send{want: denied{by: thePlan, why: rateLimit, limit: 3, reset: second(60), retryAfter: 1}},
		wait(2 * time.Second),
		send{want: passes{limit: 3, left: 0, reset: second(70)}},
		counts{plan: used{requests: 3}, key: used{requests: 3}},
	}},
	{name: "reach the key's own limit", plan: "basic", keyTier: "tight", shapes: []shape{member}, steps: []step{
		send{want: passes{limit: 2, left: 1, reset: second(60)}},
		send{want: passes{limit: 2, left: 0, reset: second(60)}},
		send{want: denied{by: theKey, why: rateLimit, limit: 2, reset: second(60), retryAfter: 60}},
		counts{plan: used{requests: 2}, key: used{requests: 2}},
	}},
	{name: "keep retrying a denied key", plan: "monthly", keyTier: "tight", shapes: []shape{member}, steps: []step{
		send{want: passes{limit: 2, left: 1, reset: second(60)}},
		send{want: passes{limit: 2, left: 0, reset: second(60)}},
		wait(5 * time.Second),
		whileRetrying{
			retry: send{want: denied{by: theKey, why: rateLimit, limit: 2, reset: second(60), retryAfter: 55}},
			other: send{by: sibling, want: passes{limit: 4, left: 1, reset: monthEnd}},
		},
		counts{plan: used{requests: 3}, key: used{requests: 2}},
	}},

	{name: "the response is lost, and the caller retries", plan: "monthly", needs: safeRetries, steps: []step{
		send{want: passes{limit: 4, left: 3, reset: monthEnd}},
		sendWithLoss{want: passes{limit: 4, left: 2, reset: monthEnd}},
		counts{plan: used{requests: 2}, key: used{requests: 2}},
		send{by: sibling, want: passes{limit: 4, left: 1, reset: monthEnd}},
		sendWithLoss{want: passes{limit: 4, left: 0, reset: monthEnd}},
		send{want: denied{by: thePlan, why: requestQuota, limit: 4, reset: monthEnd, retryAfter: 111}},
		counts{plan: used{requests: 4}, key: used{requests: 3}},
	}},
	{name: "a customer repeats its own headers and URL", plan: "basic", steps: []step{
		replay{want: passes{limit: 3, left: 2, reset: second(60)}},
		replay{want: passes{limit: 3, left: 1, reset: second(60)}},
		replay{want: passes{limit: 3, left: 0, reset: second(60)}},
		replay{want: denied{by: thePlan, why: rateLimit, limit: 3, reset: second(60), retryAfter: 60}},
		counts{plan: used{requests: 3}, key: used{requests: 3}},
	}},

	{name: "cancel a completion", plan: "monthly", needs: leases | recovery, steps: []step{
		send{kind: completion, want: passes{limit: 4, left: 3, reset: monthEnd, tokensLeft: 900}},
		counts{plan: used{requests: 1, tokens: 42}, key: used{requests: 1, tokens: 42}},
		abandon{kind: completion, how: canceled},
		wait(time.Second),
		counts{plan: used{requests: 1, tokens: 42}, key: used{requests: 1, tokens: 42}},
		abandon{kind: completion, how: timedOut},
		wait(time.Second),
		counts{plan: used{requests: 1, tokens: 42}, key: used{requests: 1, tokens: 42}},
	}},
	{name: "cancel a job", plan: "monthly", needs: leases | recovery, steps: []step{
		abandon{kind: job, how: canceled},
		wait(time.Second),
		counts{},
		abandon{kind: job, how: timedOut},
		wait(time.Second),
		counts{},
	}},

	{name: "settle a background job", plan: "pro", needs: leases, steps: []step{
		send{kind: job, run: "large", want: passes{limit: 20, left: 19, reset: second(60), tokensLeft: 1900}},
		send{kind: job, run: "failed", want: passes{limit: 20, left: 18, reset: second(60), tokensLeft: 1800}},
		finish{run: "large", cost: 9, tokens: 700},
		finish{run: "failed", cost: 0, tokens: 0},
		counts{plan: used{requests: 9, tokens: 700}, key: used{requests: 9, tokens: 700}},
		send{want: passes{limit: 20, left: 10, reset: second(60)}},
	}},
	{name: "wait for another request's reservation", plan: "monthly", steps: []step{
		send{want: passes{limit: 4, left: 3, reset: monthEnd}},
		reserve{run: "a", cost: 3},
		send{want: deniedBriefly{by: thePlan, why: rateLimit, limit: 4, reset: monthEnd}},
		send{by: sibling, want: deniedBriefly{by: thePlan, why: rateLimit, limit: 4, reset: monthEnd}},
		finish{run: "a", cost: 3},
		wait(3 * time.Second), // cached denials expire
		send{want: denied{by: thePlan, why: requestQuota, limit: 4, reset: monthEnd, retryAfter: 148, noRetry: true}},
	}},
	{name: "fill the plan's slots", plan: "basic", needs: leases, steps: []step{
		send{kind: job, run: "a", want: passes{limit: 3, left: 2, reset: second(60), tokensLeft: 900}},
		send{kind: job, run: "b", by: sibling, want: passes{limit: 3, left: 1, reset: second(60), tokensLeft: 800}},
		send{kind: job, want: denied{by: thePlan, why: concurrency, limit: 3, left: 1}},
		counts{plan: used{requests: 2, tokens: 200, slots: 2}, key: used{requests: 1, tokens: 100, slots: 1}},
		wait(20 * time.Second),
		renew{run: "a"},
		wait(20 * time.Second), // b expires
		counts{plan: used{requests: 2, tokens: 200, slots: 1}, key: used{requests: 1, tokens: 100, slots: 1}},
		finish{run: "a", cost: 1, tokens: 30},
		counts{plan: used{requests: 2, tokens: 130}, key: used{requests: 1, tokens: 30}},
		send{kind: job, run: "c", want: passes{limit: 3, left: 0, reset: second(60), tokensLeft: 770}},
		free{run: "c"},
		counts{plan: used{requests: 3, tokens: 230}, key: used{requests: 2, tokens: 130}},
	}},
	{name: "fill the key's own slots", plan: "pro", keyTier: "tight", shapes: []shape{member}, needs: leases, steps: []step{
		send{kind: job, run: "a", want: passes{limit: 2, left: 1, reset: second(60), tokensLeft: 400}},
		send{kind: job, want: denied{by: theKey, why: concurrency, limit: 2, left: 1}},
		send{kind: job, by: sibling, want: passes{limit: 2, left: 1, reset: second(60), tokensLeft: 400}},
		counts{plan: used{requests: 2, tokens: 200, slots: 2}, key: used{requests: 1, tokens: 100, slots: 1}},
		finish{run: "a", cost: 1, tokens: 30},
		send{kind: job, want: passes{limit: 2, left: 0, reset: second(60), tokensLeft: 370}},
		counts{plan: used{requests: 3, tokens: 230, slots: 2}, key: used{requests: 2, tokens: 130, slots: 1}},
	}},
	{name: "use one run ID with two keys", plan: "basic", shapes: []shape{organizationOnly}, needs: leases | runIDs, steps: []step{
		send{kind: job, run: "a", want: passes{limit: 3, left: 2, reset: second(60), tokensLeft: 900}},
		send{kind: job, run: "a", by: sibling, want: passes{limit: 3, left: 1, reset: second(60), tokensLeft: 800}},
		counts{plan: used{requests: 2, tokens: 200, slots: 2}},
	}},

	{name: "upgrade the plan", plan: "basic", steps: []step{
		send{want: passes{limit: 3, left: 2, reset: second(60)}},
		send{want: passes{limit: 3, left: 1, reset: second(60)}},
		send{want: passes{limit: 3, left: 0, reset: second(60)}},
		send{want: denied{by: thePlan, why: rateLimit, limit: 3, reset: second(60), retryAfter: 60}},
		change(func(a *account) { a.plan = "pro" }),
		send{want: passes{limit: 20, left: 16, reset: second(60)}},
		send{by: sibling, want: passes{limit: 20, left: 15, reset: second(60)}},
		counts{plan: used{requests: 5}, key: used{requests: 4}},
	}},
	{name: "retry a run across an upgrade", plan: "basic", needs: leases | runIDs, steps: []step{
		send{kind: job, run: "a", want: passes{limit: 3, left: 2, reset: second(60), tokensLeft: 900}},
		change(func(a *account) { a.plan = "pro" }),
		retry{run: "a"},
		counts{plan: used{requests: 1, tokens: 100, slots: 1}, key: used{requests: 1, tokens: 100, slots: 1}},
		finish{run: "a", cost: 5, tokens: 30},
		counts{plan: used{requests: 5, tokens: 30}, key: used{requests: 5, tokens: 30}},
	}},
	// Callers go on naming the organization, as they did before the change.
	{name: "drop the keys' own limits", plan: "pro", shapes: []shape{member}, needs: leases, steps: []step{
		send{kind: job, run: "before", want: passes{limit: 20, left: 19, reset: second(60), tokensLeft: 1900}},
		change(func(a *account) { a.shape = organizationOnly }),
		send{want: passes{limit: 20, left: 18, reset: second(60)}},
		send{kind: job, run: "after", want: passes{limit: 20, left: 17, reset: second(60), tokensLeft: 1800}},
		send{kind: completion, want: passes{limit: 20, left: 16, reset: second(60), tokensLeft: 1700}},
		counts{plan: used{requests: 4, tokens: 242, slots: 2}, key: used{requests: 1, tokens: 100, slots: 1}},
		finish{run: "before", cost: 2, tokens: 10},
		finish{run: "after", cost: 3, tokens: 20},
		counts{plan: used{requests: 7, tokens: 72}, key: used{requests: 2, tokens: 10}},
	}},

	{name: "have a key suspended", plan: "basic", changesStatus: true, steps: []step{
		send{want: passes{limit: 3, left: 2, reset: second(60)}},
		change(func(a *account) { a.keySuspended = true }),
		send{want: denied{by: theKey, why: suspension}},
		change(func(a *account) { a.keySuspended = false }),
		send{want: passes{limit: 3, left: 1, reset: second(60)}},
		counts{plan: used{requests: 2}, key: used{requests: 2}},
	}},
	{name: "get a status that Sluice doesn't know", plan: "basic", needsDatabase: true, changesStatus: true, steps: []step{
		send{want: passes{limit: 3, left: 2, reset: second(60)}},
		change(func(a *account) { a.statusUnknown = true }),
		send{want: denied{why: unverifiedKey, retryAfter: 1}},
		change(func(a *account) { a.statusUnknown = false }),
		send{want: passes{limit: 3, left: 1, reset: second(60)}},
		counts{plan: used{requests: 2}, key: used{requests: 2}},
	}},
	{name: "use another key while one is suspended", plan: "basic", shapes: []shape{member, organizationOnly}, needs: leases, steps: []step{
		change(func(a *account) { a.keySuspended = true }),
		send{kind: job, want: denied{by: theKey, why: suspension}},
		send{by: sibling, want: passes{limit: 3, left: 2, reset: second(63)}},
		counts{plan: used{requests: 1}},
	}},
	{name: "have the organization suspended", plan: "basic", changesStatus: true, shapes: []shape{member, organizationOnly}, steps: []step{
		send{want: passes{limit: 3, left: 2, reset: second(60)}},
		change(func(a *account) { a.organizationSuspended = true }),
		send{want: denied{by: thePlan, why: suspension}},
		send{by: sibling, want: denied{by: thePlan, why: suspension}},
		change(func(a *account) { a.organizationSuspended = false }),
		send{by: sibling, want: passes{limit: 3, left: 1, reset: second(60)}},
		counts{plan: used{requests: 2}, key: used{requests: 1}},
	}},

	{name: "sign up with a key that was just rejected", plan: "basic", needsFeed: true, beforeSignUp: true, steps: []step{
		send{want: denied{why: unknownKey}},
		change(func(a *account) { a.signedUp = true }),
		send{want: passes{limit: 3, left: 2, reset: second(63)}},
		send{by: sibling, want: passes{limit: 3, left: 1, reset: second(63)}},
		counts{plan: used{requests: 2}, key: used{requests: 1}},
	}},
	{name: "upgrade while being rate limited", plan: "basic", needsFeed: true, steps: []step{
		send{want: passes{limit: 3, left: 2, reset: second(60)}},
		send{want: passes{limit: 3, left: 1, reset: second(60)}},
		send{by: sibling, want: passes{limit: 3, left: 0, reset: second(60)}},
		changeWhileRetrying{edit: func(a *account) { a.plan = "pro" }, want: passes{limit: 20, left: 16, reset: second(60)}},
		send{by: sibling, want: passes{limit: 20, left: 15, reset: second(60)}},
		counts{plan: used{requests: 5}, key: used{requests: 3}},
	}},
	{name: "have a key deleted", plan: "basic", needsFeed: true, steps: []step{
		send{want: passes{limit: 3, left: 2, reset: second(60)}},
		change(func(a *account) { a.keyDeleted = true }),
		send{want: denied{why: unknownKey}},
		change(func(a *account) { a.keyDeleted = false }),
		send{want: passes{limit: 3, left: 1, reset: second(60)}},
		counts{plan: used{requests: 2}, key: used{requests: 2}},
	}},
	{name: "use another key after one was deleted", plan: "basic", shapes: []shape{member, organizationOnly}, needsFeed: true, steps: []step{
		send{want: passes{limit: 3, left: 2, reset: second(60)}},
		change(func(a *account) { a.keyDeleted = true }),
		send{by: sibling, want: passes{limit: 3, left: 1, reset: second(60)}},
		counts{plan: used{requests: 2}, key: used{requests: 1}},
	}},
	{name: "have a key suspended during an outage", plan: "basic", needsFeed: true, steps: []step{
		send{want: passes{limit: 3, left: 2, reset: second(60)}},
		outage(lookuptest.Fail),
		change(func(a *account) { a.keySuspended = true }),
		wait(20 * time.Second),
		send{want: passes{limit: 3, left: 1, reset: second(60)}},
		outage(nil),
		wait(feedDeadline),
		send{want: denied{by: theKey, why: suspension}},
		outage(lookuptest.Hang),
		change(func(a *account) { a.keySuspended = false }),
		wait(20 * time.Second),
		outage(nil),
		wait(5*time.Second + feedDeadline), // the last poll hangs until its timeout
		send{want: passes{limit: 3, left: 0, reset: second(60)}},
	}},
	{name: "upgrade during an outage that outlasts the log of changes", plan: "basic", needsFeed: true, steps: []step{
		send{want: passes{limit: 3, left: 2, reset: second(60)}},
		outage(lookuptest.Fail),
		change(func(a *account) { a.plan = "pro" }),
		expireCursors{},
		outage(nil),
		wait(feedDeadline),
		send{want: passes{limit: 20, left: 18, reset: second(60)}},
		send{by: sibling, want: passes{limit: 20, left: 17, reset: second(60)}},
	}},

	{name: "use up the month's requests", plan: "monthly", steps: []step{
		send{want: passes{limit: 4, left: 3, reset: monthEnd}},
		send{want: passes{limit: 4, left: 2, reset: monthEnd}},
		send{want: passes{limit: 4, left: 1, reset: monthEnd}},
		send{by: sibling, want: passes{limit: 4, left: 0, reset: monthEnd}},
		send{want: denied{by: thePlan, why: requestQuota, limit: 4, reset: monthEnd, retryAfter: 151, noRetry: true}},
		wait(150 * time.Second),
		send{want: denied{by: thePlan, why: requestQuota, limit: 4, reset: monthEnd, retryAfter: 1}},
		counts{plan: used{requests: 4}, key: used{requests: 3}},
		wait(time.Second),
		send{want: passes{limit: 4, left: 3, reset: nextMonthEnd}},
		counts{plan: used{requests: 1}, key: used{requests: 4}},
	}},
	{name: "use up the month's tokens", plan: "monthly", needs: leases, steps: []step{
		send{kind: job, run: "a", want: passes{limit: 4, left: 3, reset: monthEnd, tokensLeft: 900}},
		finish{run: "a", cost: 1, tokens: 1000},
		send{kind: job, by: sibling, want: denied{by: thePlan, why: tokenQuota, limit: 1000, reset: monthEnd, retryAfter: 151, noRetry: true}},
		send{want: passes{limit: 4, left: 2, reset: monthEnd}},
		counts{plan: used{requests: 2, tokens: 1000}, key: used{requests: 2, tokens: 1000}},
		wait(151 * time.Second),
		send{kind: completion, want: passes{limit: 4, left: 3, reset: nextMonthEnd, tokensLeft: 900}},
		counts{plan: used{requests: 1, tokens: 42}, key: used{requests: 3, tokens: 1042}},
	}},

	{name: "watch the dashboard", plan: "monthly", shapes: []shape{member, organizationOnly}, needs: leases, steps: []step{
		send{kind: job, run: "a", want: passes{limit: 4, left: 3, reset: monthEnd, tokensLeft: 900}},
		send{by: sibling, want: passes{limit: 4, left: 2, reset: monthEnd}},
		wait(time.Second), // nodes look up a gateway's keys in the background
		dashboard{used: used{requests: 2, tokens: 100, slots: 1}, limits: used{requests: 4, tokens: 1000, slots: 2}, reset: monthEnd},
		finish{run: "a", cost: 1, tokens: 30},
		dashboard{used: used{requests: 2, tokens: 30}, limits: used{requests: 4, tokens: 1000, slots: 2}, reset: monthEnd},
		counts{plan: used{requests: 2, tokens: 30}, key: used{requests: 1, tokens: 30}},
		wait(151 * time.Second),
		dashboard{limits: used{requests: 4, tokens: 1000, slots: 2}, reset: nextMonthEnd},
	}},
	{name: "move in mid-month", plan: "monthly", steps: []step{
		setUsage{requests: 2, tokens: 950},
		setUsage{requests: 2, tokens: 950},
		counts{plan: used{requests: 2, tokens: 950}},
		send{want: passes{limit: 4, left: 1, reset: monthEnd}},
		send{by: sibling, want: passes{limit: 4, left: 0, reset: monthEnd}},
		send{want: denied{by: thePlan, why: requestQuota, limit: 4, reset: monthEnd, retryAfter: 151, noRetry: true}},
		setUsage{requests: 1},
		wait(time.Second), // other nodes and the gateway repeat a denial for so long
		send{want: passes{limit: 4, left: 2, reset: monthEnd}},
		counts{plan: used{requests: 2}, key: used{requests: 2}},
		wait(150 * time.Second),
		send{want: passes{limit: 4, left: 3, reset: nextMonthEnd}},
	}},
	{name: "have a count corrected during jobs", plan: "monthly", needs: leases, steps: []step{
		send{kind: job, run: "less", want: passes{limit: 4, left: 3, reset: monthEnd, tokensLeft: 900}},
		send{kind: job, run: "more", want: passes{limit: 4, left: 2, reset: monthEnd, tokensLeft: 800}},
		setUsage{requests: 1, tokens: 500},
		counts{plan: used{requests: 1, tokens: 500, slots: 2}, key: used{requests: 2, tokens: 200, slots: 2}},
		finish{run: "less", cost: 0, tokens: 10},
		finish{run: "more", cost: 2, tokens: 130},
		counts{plan: used{requests: 2, tokens: 530}, key: used{requests: 2, tokens: 140}},
	}},
	{name: "lose a node right after an import", plan: "monthly", minNodes: 3, steps: []step{
		setUsage{requests: 3, tokens: 950},
		loseNode{},
		wait(10 * time.Second),
		send{want: passes{limit: 4, left: 0, reset: monthEnd}},
		counts{plan: used{requests: 4, tokens: 950}, key: used{requests: 1}},
	}},
	{name: "get extra requests", plan: "monthly", needsDatabase: true, steps: []step{
		setUsage{requests: 3},
		send{want: passes{limit: 4, left: 0, reset: monthEnd}},
		send{want: denied{by: thePlan, why: requestQuota, limit: 4, reset: monthEnd, retryAfter: 151, noRetry: true}},
		change(func(a *account) { a.quota = map[string]int{"requests": 6} }),
		send{want: passes{limit: 6, left: 1, reset: monthEnd}},
		send{by: sibling, want: passes{limit: 6, left: 0, reset: monthEnd}},
		send{want: denied{by: thePlan, why: requestQuota, limit: 6, reset: monthEnd, retryAfter: 148, noRetry: true}},
		dashboard{used: used{requests: 6}, limits: used{requests: 6, tokens: 1000, slots: 2}, reset: monthEnd},
		change(func(a *account) { a.quota = nil }),
		send{want: denied{by: thePlan, why: requestQuota, limit: 4, reset: monthEnd, retryAfter: 145, noRetry: true}},
		counts{plan: used{requests: 6}, key: used{requests: 2}},
	}},
	{name: "get extra tokens during a job", plan: "monthly", needsDatabase: true, needs: leases, steps: []step{
		setUsage{tokens: 900},
		send{kind: job, run: "a", want: passes{limit: 4, left: 3, reset: monthEnd}},
		change(func(a *account) { a.quota = map[string]int{meter: 5000} }),
		send{kind: completion, by: sibling, want: passes{limit: 4, left: 2, reset: monthEnd, tokensLeft: 3900}},
		renew{run: "a"},
		finish{run: "a", cost: 1, tokens: 2000},
		dashboard{used: used{requests: 2, tokens: 2942}, limits: used{requests: 4, tokens: 5000, slots: 2}, reset: monthEnd},
		counts{plan: used{requests: 2, tokens: 2942}, key: used{requests: 1, tokens: 2000}},
	}},

	{name: "use up the default tier in an outage", plan: "pro", fallback: "monthly", shapes: []shape{alone, organizationOnly}, steps: []step{
		outage(lookuptest.Fail),
		send{want: passes{limit: 4, left: 3, reset: monthEnd}},
		send{want: passes{limit: 4, left: 2, reset: monthEnd}},
		send{want: passes{limit: 4, left: 1, reset: monthEnd}},
		send{want: passesAtAnyReset{}}, // no numbers, because the default tier's long wait isn't the customer's
		send{want: denied{why: unverifiedKey, retryAfter: 1}},
		counts{},
		outage(nil),
		wait(2 * time.Second),
		send{want: passesAtAnyReset{limit: 20, left: 19}},
		counts{plan: used{requests: 1}},
	}},
	{name: "settle a job that began in an outage", plan: "monthly", fallback: "basic", shapes: []shape{alone, organizationOnly}, needs: leases, steps: []step{
		outage(lookuptest.Fail),
		send{kind: job, run: "a", want: passesAtAnyReset{limit: 3, left: 2, tokensLeft: 900}},
		outage(nil),
		wait(2 * time.Second),
		send{want: passes{limit: 4, left: 3, reset: monthEnd}},
		renew{run: "a"},
		finish{run: "a", cost: 3, tokens: 700},
		counts{plan: used{requests: 1}},
	}},
	{name: "retry a run that began in an outage", plan: "monthly", fallback: "basic", shapes: []shape{alone, organizationOnly}, needs: leases | runIDs, steps: []step{
		outage(lookuptest.Fail),
		send{kind: job, run: "a", want: passesAtAnyReset{limit: 3, left: 2, tokensLeft: 900}},
		outage(nil),
		wait(2 * time.Second),
		retry{run: "a"},
		finish{run: "a", cost: 3, tokens: 700},
		counts{},
	}},

	{name: "lose a node", plan: "monthly", minNodes: 3, steps: []step{
		send{want: passes{limit: 4, left: 3, reset: monthEnd}},
		send{want: passes{limit: 4, left: 2, reset: monthEnd}},
		wait(time.Second),
		loseNode{},
		wait(10 * time.Second),
		send{want: passes{limit: 4, left: 1, reset: monthEnd}},
		send{by: sibling, want: passes{limit: 4, left: 0, reset: monthEnd}},
		send{want: denied{by: thePlan, why: requestQuota, limit: 4, reset: monthEnd, retryAfter: 140, noRetry: true}},
		counts{plan: used{requests: 4}, key: used{requests: 3}},
	}},
	{name: "lose a node during a job", plan: "monthly", minNodes: 3, needs: leases, steps: []step{
		send{kind: job, run: "a", want: passes{limit: 4, left: 3, reset: monthEnd, tokensLeft: 900}},
		send{kind: job, run: "b", by: sibling, want: passes{limit: 4, left: 2, reset: monthEnd, tokensLeft: 800}},
		wait(time.Second),
		loseNode{},
		wait(10 * time.Second),
		send{kind: job, want: denied{by: thePlan, why: concurrency, limit: 4, left: 2}},
		renew{run: "a"},
		finish{run: "a", cost: 2, tokens: 30},
		counts{plan: used{requests: 3, tokens: 130, slots: 1}, key: used{requests: 2, tokens: 30}},
	}},
}
