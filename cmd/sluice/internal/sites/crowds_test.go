package sites

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/stacktest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/limiter/keyname"
)

const callers = 64

// crowd runs f in all callers at once, each with its own random numbers.
func crowd(f func(caller int, random *rand.Rand)) {
	var all sync.WaitGroup
	for i := range callers {
		all.Go(func() { f(i, rand.New(rand.NewPCG(1, uint64(i)))) })
	}
	all.Wait()
}

// A tally counts allowed requests by what they count for.
type tally struct {
	mu sync.Mutex
	n  map[string]int
}

func (t *tally) add(names ...string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range names {
		t.n[name]++
	}
}

func TestConcurrentCallersExceedNoLimitAndDenialsCostNothing(t *testing.T) {
	const tiers = `
tiers:
  key:     {windows: [{limit: 90, per: 1h}], concurrent: 1000, meters: {calls: [{limit: 1000, per: calendar_month}]}}
  company: {windows: [{limit: 300, per: 1h}], concurrent: 1000, meters: {calls: unlimited}}
  item:    {any_key: true, windows: [{limit: 40, per: 1h}]}
  address: {any_key: true, windows: [{limit: 120, per: 1h}], concurrent: 1000}
require_known_keys: true
organizations: {acme: {tier: company}}
keys:
  - {sha256: HASH(sk_live_0), tier: key, organization: acme}
  - {sha256: HASH(sk_live_1), tier: key, organization: acme}
  - {sha256: HASH(sk_live_2), tier: key, organization: acme}
  - {sha256: HASH(sk_live_3), tier: key, organization: acme}
`
	const routes = `
policy: policy.yaml
trusted_proxies: [127.0.0.1]
routes:
  - pattern: /items/{id}
    meters: {calls: 1}
    run: %t
    also: [{tier: item, by: [customer, {path: id}]}, {tier: address, by: [address]}]
%s`
	for name, gateway := range map[string]string{
		"checks":       fmt.Sprintf(routes, false, ""),
		"runs":         fmt.Sprintf(routes, true, ""),
		"reservations": fmt.Sprintf(routes, false, "charge: {meters: [calls], statuses: [2xx]}"),
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, tiers, gateway, func(s *site) {
				allowed := tally{n: map[string]int{}}
				crowd(func(_ int, random *rand.Rand) {
					for range 60 {
						// More than half of the numbers are 0, so that each kind of limit is reached before the organization's.
						skewed := func(n int) int { return random.IntN(2) * random.IntN(n) }
						key, item, address := fmt.Sprint("sk_live_", skewed(4)), fmt.Sprint(skewed(10)), fmt.Sprint("192.0.2.", skewed(3))
						switch got := s.send(bearer("/items/"+item, key, "X-Forwarded-For", address)); got.status {
						case http.StatusOK:
							allowed.add(key, item, address, "acme")
						case http.StatusTooManyRequests:
						default:
							s.T.Errorf("got %+v", got)
						}
					}
				})
				want := func(name, key, tier, meter string, limit int) {
					if n, used := allowed.n[name], s.used(key, tier, meter); n > limit || used != n {
						s.T.Errorf("%s: %d allowed and %d counted in %q, with a limit of %d", name, n, used, meter, limit)
					}
				}
				want("acme", "acme", policy.OrganizationTier, "", 300)
				for i := range 10 {
					item, key, address := fmt.Sprint(i), fmt.Sprint("sk_live_", i%4), fmt.Sprint("192.0.2.", i%3)
					want(item, keyname.NewItem("item").Organization("acme").Value(item).Key(), "item", "", 40)
					want(address, keyname.NewItem("address").Address("ip:"+address).Key(), "address", "", 120)
					want(key, key, "", "", 90)
					want(key, key, "", "calls", 90)
				}
				if n := allowed.n; n["acme"] != 300 || n["sk_live_0"] != 90 || n["0"] != 40 || n["192.0.2.0"] != 120 {
					s.T.Errorf("some limits were not reached: %v", n)
				}
			})
		})
	}
}

func TestMonthEqualsChargedResponsesThroughRollingRestart(t *testing.T) {
	shorttest.Skip(t)
	const tiers = `
tiers:
  pro:  {windows: [{limit: 100000, per: 1h}], meters: {calls: [{limit: 100000, per: calendar_month}]}}
  item: {any_key: true, windows: [{limit: 100000, per: 1h}]}
default_tier: pro
organizations: {acme: {tier: pro}}
keys: [{sha256: HASH(sk_live_0), organization: acme}]
`
	const gateway = `
policy: policy.yaml
charge: {meters: [calls], statuses: [2xx, 404]}
routes: [{pattern: "/items/{id}", meters: {calls: 1}, also: [{tier: item, by: [{path: id}]}]}, {pattern: /, meters: {calls: 1}}]
`
	onSite(t, tiers, gateway, func(s *site) {
		var restarted atomic.Bool
		served, charged := tally{n: map[string]int{}}, tally{n: map[string]int{}}
		var all sync.WaitGroup
		all.Go(func() {
			crowd(func(caller int, random *rand.Rand) {
				for key := fmt.Sprint("sk_live_", caller%8); !restarted.Load(); {
					status := []int{200, 200, 200, 200, 200, 201, 404, 400, 500, 503}[random.IntN(10)]
					path, sleep := []string{"/", "/items/1", "/items/2"}[random.IntN(3)], time.Duration(random.IntN(600))*time.Millisecond
					if got := s.send(bearer(path, key, statusHeader, fmt.Sprint(status), sleepHeader, sleep.String())); got.status != status {
						s.T.Errorf("got %+v, want %d", got, status)
					}
					if served.add(key); status < 300 || status == 404 {
						charged.add(key)
					}
				}
			})
		})
		for i := range s.Nodes {
			time.Sleep(2 * time.Second)
			s.restart(i)
		}
		restarted.Store(true)
		all.Wait()
		if month := s.used("acme", policy.OrganizationTier, "calls"); month != charged.n["sk_live_0"] {
			s.T.Errorf("the organization's month has %d of %d charged responses", month, charged.n["sk_live_0"])
		}
		for _, line := range s.Log.Lines("settle") {
			s.T.Errorf("in the log: %s", line)
		}
		for key, n := range served.n {
			if month, hour := s.used(key, "", "calls"), s.used(key, "", ""); month != charged.n[key] || hour != n {
				s.T.Errorf("%s: the month has %d of %d charged responses, and the hour %d of %d requests", key, month, charged.n[key], hour, n)
			}
		}
	})
}

const floodTiers = `
tiers:
  large: {windows: [{limit: 1000000, per: 1h}], concurrent: 100}
  small: {windows: [{limit: 3, per: 1h}], concurrent: 100}
  item:  {windows: [{limit: 2, per: 1h}], concurrent: none}
  visitors: {any_key: true, windows: [{limit: 1000}, {limit: 2, per: 1h}]}
default_tier: small
organizations: {acme: {tier: small}}
keys:
  - {sha256: HASH(sk_live_large), tier: large}
  - {sha256: HASH(sk_live_member), tier: large, organization: acme}
  - {sha256: HASH(sk_live_revoked), status: revoked}
`

const floodGateway = `
policy: policy.yaml
anonymous: {tier: visitors}
routes:
  - {pattern: /public, public: true}
  - {pattern: "/items/{id}", also: [{tier: item, by: [customer, {path: id}]}]}
  - {pattern: "/runs/{id}", run: true, also: [{tier: item, by: [customer, {path: id}]}]}
`

// The smallest size in docs/sizing.md is for 10,000 active keys. All of them arrive after the flood.
func TestFloodOfItemsLeavesRoomForCustomers(t *testing.T) {
	shorttest.Skip(t)
	onSite(t, floodTiers, floodGateway, func(s *site) {
		s.want(1, bearer("/items/first", "sk_live_large"), passed)
		var rejected atomic.Int64
		crowd(func(caller int, _ *rand.Rand) {
			for id := caller; id < 21_000; id += callers {
				if s.send(bearer(fmt.Sprint("/items/", id), "sk_live_large")).status == http.StatusServiceUnavailable {
					rejected.Add(1)
				}
			}
		})
		// A node that is three quarters full still gets replicas from the others, until they are too. So only
		// the last one stops there. On top come the customer's share of that node, and replicas of its
		// shares of the two others.
		const share = stacktest.MaxKeys / 48
		keys := s.keysByNode()
		if least := slices.Min(keys); rejected.Load() == 0 || least < stacktest.MaxKeys*3/4 || least > stacktest.MaxKeys*3/4+3*(share+1) || slices.Max(keys) > stacktest.MaxKeys {
			s.T.Fatalf("%d items were rejected, and the nodes have %d keys", rejected.Load(), keys)
		}
		var denied atomic.Int64
		crowd(func(caller int, _ *rand.Rand) {
			for i := caller; i < 10_000; i += callers {
				if s.send(bearer("/", fmt.Sprint("sk_live_", i))) != passed {
					denied.Add(1)
				}
			}
		})
		if denied.Load() > 0 {
			s.T.Errorf("%d other customers were denied", denied.Load())
		}
		s.want(1, callOf("/public"), passed)
		s.want(1, bearer("/items/new", "sk_live_member"), passed)
		s.want(1, bearer("/runs/other", "sk_live_member"), passed)
		if problems := fmt.Sprint(s.Nodes[0].Cluster().Reporter().Status().Problems); !strings.Contains(problems, "new items") || strings.Contains(problems, "new keys") {
			s.T.Errorf("the node's problems are %s", problems)
		}
		s.want(1, bearer("/items/first", "sk_live_large"), passed)
		if got := s.send(bearer("/items/first", "sk_live_large")); got.status != http.StatusTooManyRequests {
			s.T.Errorf("an item from before the flood has lost its count: got %+v", got)
		}
	})
}

func TestDeniedRequestsLeaveNoKeys(t *testing.T) {
	onSite(t, floodTiers, floodGateway, func(s *site) {
		s.wantLimit(3, bearer("/", "sk_live_small"), 3600)
		s.wantLimit(3, bearer("/", "sk_live_member"), 3600)
		before := s.keys()
		for id := range 200 {
			time.Sleep(20 * time.Millisecond) // so that the nodes forget which key was denied last
			for key, want := range map[string]int{"sk_live_small": 429, "sk_live_member": 429, "sk_live_revoked": 401} {
				if got := s.send(bearer(fmt.Sprint([]string{"/items/", "/runs/"}[id%2], id), key)); got.status != want {
					s.T.Fatalf("%s: got %+v", key, got)
				}
			}
			if id%50 == 0 {
				time.Sleep(2 * time.Second)
			}
			if keys := s.keys(); keys != before {
				s.T.Fatalf("the nodes have %d keys after ID %d, and had %d", keys, id, before)
			}
		}
	})
}

// Items on different nodes are asked at the same time, unless one of them was denied just before.
func TestItemOfARequestThatAnotherItemDeniesDoesNotStay(t *testing.T) {
	const gateway = `
policy: policy.yaml
routes: [{pattern: "/items/{id}", also: [{tier: item, by: [{path: id}]}, {tier: item, by: [address]}]}]
`
	onSite(t, floodTiers, gateway, func(s *site) {
		s.want(2, bearer("/items/first", "sk_live_large"), passed)
		before := s.keys()
		for id := range 200 {
			if got := s.send(bearer(fmt.Sprint("/items/", id), "sk_live_large")); got.status != http.StatusTooManyRequests {
				s.T.Fatalf("got %+v", got)
			}
		}
		if keys := s.keys(); keys > before+2 { // the first item and its replica
			s.T.Errorf("the nodes have %d keys, and had %d", keys, before)
		}
		time.Sleep(time.Minute)
		if keys := s.keys(); keys != before {
			s.T.Errorf("a minute later the nodes have %d keys, and had %d", keys, before)
		}
	})
}

// The denial at 3.3 s reaches the other gateway, after the lock has ended and before the window has room.
func TestLockThatIsShorterThanTheWindow(t *testing.T) {
	const tiers = `
tiers:
  short: {windows: [{limit: 3, per: 4s}], meters: {lockout: [{limit: 1, per: 3s}]}}
  roomy: {windows: [{limit: 100, per: 4s}], meters: {lockout: unlimited}}
default_tier: short
organizations: {own: {tier: roomy}, limiting: {tier: short}, shared: {tier: short}}
keys:
  - {sha256: HASH(sk_live_own), tier: short, organization: own}
  - {sha256: HASH(sk_live_limited), tier: roomy, organization: limiting}
  - {sha256: HASH(sk_live_shared), tier: "@organization", organization: shared}
  - {sha256: HASH(sk_live_colleague), tier: "@organization", organization: shared}
`
	onSite(t, tiers, "policy: policy.yaml\non_denial: {lockout: 1}", func(s *site) {
		for _, key := range []string{"sk_live_alone", "sk_live_own", "sk_live_limited", "sk_live_shared"} {
			c := bearer("/", key)
			s.wantLimit(3, c, 4)
			time.Sleep(3300 * time.Millisecond)
			s.want(3, c, limited(1))
			if key == "sk_live_shared" {
				s.want(2, bearer("/", "sk_live_colleague"), limited(1))
			}
			time.Sleep(900 * time.Millisecond)
			s.want(2, c, passed)

			time.Sleep(3 * time.Second) // the next denial locks again, here for longer than the window needs
			s.wantLimit(1, c, 3)
			time.Sleep(2 * time.Second)
			s.want(2, c, limited(1))
			time.Sleep(time.Second)
			s.want(1, c, passed)
		}
		for _, line := range s.Log.Lines("WARN") {
			s.T.Errorf("in the log: %s", line)
		}
	})
}

func TestConcurrentDenialsAllWaitForOneLock(t *testing.T) {
	const tiers = `tiers: {pro: {windows: [{limit: 5, per: 1s}], meters: {lockout: [{limit: 1, per: 30s}]}}}`
	onSite(t, tiers, "policy: policy.yaml\non_denial: {lockout: 1}", func(s *site) {
		c := bearer("/", "sk_live_a")
		s.want(5, c, passed)
		crowd(func(int, *rand.Rand) {
			if got := s.send(c); got != limited(30) {
				s.T.Errorf("got %+v, want a wait of 30 s", got)
			}
		})
		time.Sleep(30 * time.Second)
		s.want(5, c, passed)
	})
}
