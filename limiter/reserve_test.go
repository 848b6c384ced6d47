package limiter

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

const roomNow = Instant(time.Hour)

// customersTable returns a table that has customers, and may decide for both of its partitions.
func customersTable(t *testing.T, c Config) *Table {
	table := sharedTable(t, c)
	table.Permit(0, forEver)
	table.Permit(1, forEver)
	table.SetCoverage(KnowsAll)
	return table
}

// floodByReplicas replaces partition 1 with so many keys, as a failover or a restore does.
func floodByReplicas(t *testing.T, table *Table, tier *Tier, keys int, now Instant) {
	t.Helper()
	other := customersTable(t, Config{MaxKeys: keys + 1})
	for n := range keys {
		other.Check(Key{1, randomKey(1<<30 + n).ID}, tier, 1, now)
	}
	snapshot, _ := other.Snapshot(nil, 1, beforeAll)
	if err := table.Install(1, snapshot, 0, now); err != nil {
		t.Fatal(err)
	}
}

// A naiveRecord is what the reference implementation knows of a key.
type naiveRecord struct {
	partition PartitionID
	expiry    Instant
	customer  bool
	sponsor   Sponsor
	inReserve bool
}

// naiveRoom is the reference implementation of the room in a table. It counts its records for each key.
type naiveRoom struct {
	maxKeys     int
	saw         [classCount]bool
	records     map[Key]naiveRecord
	replicas    int
	replicasEnd Instant
}

func (o *naiveRoom) admit(k Key, class Class, sponsor Sponsor, expiry Instant) bool {
	if r, ok := o.records[k]; ok {
		r.expiry = expiry
		o.records[k] = r
		return true
	}
	var customers, places, held int
	for _, r := range o.records {
		switch {
		case r.customer:
			customers++
		case r.inReserve && r.sponsor == sponsor:
			places, held = places+1, held+1
		case r.inReserve:
			places++
		}
	}
	m := o.maxKeys
	o.saw[class] = true
	room := m
	switch items, secondary := o.saw[ClassItem], o.saw[ClassSecondary]; {
	case class == ClassItem:
		room = m * 3 / 4
	case class != ClassSecondary && items && secondary:
		room = m * 7 / 4
	case items, class != ClassSecondary && secondary:
		room = m * 3 / 2
	}
	r := naiveRecord{partition: k.Partition, expiry: expiry, customer: class == ClassCustomer, sponsor: sponsor}
	switch free := m/4 - places; {
	case len(o.records)+o.replicas < room:
	case r.customer && customers < m*3/4:
	case sponsor != 0 && free > 0 && held < max(16, (free-m/16)/8):
		r.inReserve = true
	default:
		return false
	}
	o.records[k] = r
	return true
}

func (o *naiveRoom) sweep(now Instant) {
	for k, r := range o.records {
		if r.expiry <= now {
			delete(o.records, k)
		}
	}
	if o.replicasEnd <= now {
		o.replicas = 0
	}
}

func (o *naiveRoom) replace(replicas int, expiry Instant) {
	for k := range o.records {
		if k.Partition == 1 {
			delete(o.records, k)
		}
	}
	o.replicas, o.replicasEnd = replicas, expiry
}

func sweepWhole(table *Table, now Instant) {
	for range 200 {
		table.Sweep(now, 1<<20)
	}
}

func TestRoomMatchesTheNaiveTable(t *testing.T) {
	const per = time.Minute
	tier := goldenTier(t, TierSpec{Name: "t", Windows: []Window{{1000, per}}, Concurrent: 1000})
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 1))
		whenFull, maxKeys := WhenFull(seed%2), []int{160, 960}[seed/2%2]
		table := customersTable(t, Config{MaxKeys: maxKeys, WhenFull: whenFull})
		naive := naiveRoom{maxKeys: maxKeys, records: make(map[Key]naiveRecord)}
		now, next, denied := roomNow, 0, make(map[Class]int)
		for range 80 {
			switch random.IntN(8) {
			case 0:
				now = now.Add(time.Duration(1+random.IntN(4)) * 7 * time.Second)
				sweepWhole(table, now)
				naive.sweep(now)
			case 1:
				replicas := random.IntN(2 * maxKeys)
				floodByReplicas(t, table, tier, replicas, now)
				naive.replace(replicas, now.Add(per))
			}
			class, sponsor := Class(random.IntN(int(classCount))), Sponsor(0)
			if class != ClassCustomer {
				sponsor = Sponsor(random.IntN(6))
			}
			for range random.IntN(maxKeys / 2) {
				if next++; random.IntN(10) == 0 {
					next -= min(next, 2) // a key that may have a record
				}
				k := Key{PartitionID(next % 2), randomKey(next).ID}
				d := table.CheckMeters(KeyCheck{Key: k, Tier: tier.For(class), Cost: 1, Sponsor: sponsor}, nil, now)
				want := naive.admit(k, class, sponsor, now.Add(per))
				if counted := d.Allowed && d.Remaining < d.Limit; counted != want || d.Allowed != (want || whenFull == Open) {
					t.Fatalf("seed %d, class %d, sponsor %d: %+v, want room: %t", seed, class, sponsor, d.Decision, want)
				}
				if !want {
					denied[class]++
				}
			}
			if want := len(naive.records) + naive.replicas; table.Keys() != want {
				t.Fatalf("seed %d: %d keys, want %d", seed, table.Keys(), want)
			}
		}
		if len(denied) < 3 {
			t.Errorf("seed %d: the table was hardly full: %v", seed, denied)
		}
		sweepWhole(table, now.Add(2*per))
		if v := &table.reserve; table.Keys() != 0 || v.customers.Load() != 0 || v.sponsors != nil || v.held != nil {
			t.Errorf("seed %d: an empty table has %d customers and %v", seed, v.customers.Load(), v.held)
		}
	}
}

// roomWays are the ways in which a key can need records. Each reports whether one unit was counted.
var roomWays = map[string]func(table *Table, k Key, tier *Tier, sponsor Sponsor) bool{
	"check with a meter": func(table *Table, k Key, tier *Tier, sponsor Sponsor) bool {
		meters := Meters{{Name: "m", Cost: 1}}
		d := table.CheckMeters(KeyCheck{Key: k, Tier: tier, Cost: 1, Sponsor: sponsor}, meters, roomNow)
		return d.Allowed && d.Exactness == Exact && meters[0].Remaining == meters[0].Limit-1
	},
	"pending check": func(table *Table, k Key, tier *Tier, sponsor Sponsor) bool {
		pending := &PendingCheck{Nonce: 1}
		_, allowed := table.CheckAll([]KeyCheck{{Key: k, Tier: tier, Cost: 1, Sponsor: sponsor, Pending: pending}}, roomNow)
		return allowed && pending.Counted
	},
	"run": func(table *Table, k Key, tier *Tier, sponsor Sponsor) bool {
		g, err := table.Acquire(&Acquisition{
			Key: k, Tier: tier, TTL: time.Minute, Cost: new(Cost(1)), Meters: &Meters{{Name: "m", Cost: 1}}, Sponsor: sponsor,
		}, roomNow)
		return err == nil && g.Granted && g.Exactness == Exact && g.Decision.Remaining == g.Decision.Limit-1
	},
}

func quotaSpec(shadow bool) TierSpec {
	return TierSpec{
		Name: "t", Windows: []Window{{100, time.Hour}, {1000, CalendarMonth}}, Concurrent: 5, Shadow: shadow,
		Meters: []MeterSpec{{"m", []Window{{100, CalendarDay}}}},
	}
}

func TestCustomersAndTheirItemsAreCountedInAFloodedTable(t *testing.T) {
	for name, way := range roomWays {
		for _, whenFull := range []WhenFull{Closed, Open, Displace} {
			for _, shadow := range []bool{false, true} {
				t.Run(fmt.Sprint(name, whenFull, shadow), func(t *testing.T) {
					tier, table := goldenTier(t, quotaSpec(shadow)), customersTable(t, Config{MaxKeys: 400, WhenFull: whenFull})
					table.SetWallClock(roomNow, time.Date(2027, 3, 9, 0, 0, 0, 0, time.UTC))
					floodByReplicas(t, table, goldenTier(t, TierSpec{Name: "f", Windows: []Window{{1, time.Hour}}}), 1000, roomNow)
					if way(table, randomKey(1), tier.For(ClassUnlisted), 0) {
						t.Fatal("the table has room for a stranger")
					}
					for n := range 200 {
						way(table, randomKey(1000+n), tier.For(ClassItem), 1)
					}
					if !way(table, randomKey(2), tier, 0) {
						t.Error("a customer isn't counted")
					}
					if !way(table, randomKey(3), tier.For(ClassItem), 2) {
						t.Error("another customer's item isn't counted")
					}
					if at, _ := table.LastShortage(NoRoomForItems); at != roomNow || table.reserve.placesOf(1) > minShare {
						t.Errorf("the customer that invents items holds %d places", table.reserve.placesOf(1))
					}
					if _, ever := table.LastShortage(NoRoomForCustomers); ever || !table.HasRoomForCustomers() {
						t.Error("the table says that customers lack room")
					}
				})
			}
		}
	}
}

func TestFloodDisplacesNoCustomer(t *testing.T) {
	quota := goldenTier(t, quotaSpec(false))
	plain := goldenTier(t, TierSpec{Name: "t", Windows: []Window{{1000, time.Hour}}})
	table := customersTable(t, Config{MaxKeys: 100, WhenFull: Displace})
	table.SetWallClock(roomNow, time.Date(2027, 3, 9, 0, 0, 0, 0, time.UTC))
	// A replica doesn't say whose key it is.
	inherited := Key{1, randomKey(1 << 30).ID}
	floodByReplicas(t, table, plain, 1, roomNow)
	table.Check(randomKey(1), plain, 1, roomNow)
	table.Check(randomKey(2), quota, 1, roomNow)
	table.CheckMeters(KeyCheck{Key: randomKey(3), Tier: plain.For(ClassItem), Cost: 1, Sponsor: 1}, nil, roomNow)
	table.Check(randomKey(4), plain.For(ClassUnlisted), 1, roomNow)
	table.Check(randomKey(4), plain, 1, roomNow) // the policy lists it now
	table.smallest.Store(MaxLimit)               // so that two units are few
	for n := range 5000 {
		table.Check(Key{PartitionID(n % 2), randomKey(1000 + n).ID}, plain.For(ClassUnlisted), 1, roomNow)
	}
	if table.Displaced() < 4000 {
		t.Errorf("the flood has displaced only %d keys", table.Displaced())
	}
	for k, want := range map[Key]uint32{inherited: 999, randomKey(1): 999, randomKey(3): 999, randomKey(4): 998} {
		if d := table.Check(k, plain, 0, roomNow); d.Remaining != want {
			t.Errorf("%v has %d units left, want %d", k, d.Remaining, want)
		}
	}
	if _, windows := table.Explain(randomKey(2), quota, 0, roomNow); windows[0].Used != 1 || windows[1].Used != 1 {
		t.Errorf("the customer with a quota has %+v", windows)
	}
}

func TestSettlementAndImportOfACustomerInAFloodedTable(t *testing.T) {
	tier := goldenTier(t, quotaSpec(false))
	table := customersTable(t, Config{MaxKeys: 100, Tier: func(string) *Tier { return tier }})
	table.SetWallClock(roomNow, time.Date(2027, 3, 9, 0, 0, 0, 0, time.UTC))
	var refs []LeaseRef
	for n, class := range []Class{ClassCustomer, ClassUnlisted} {
		g, _ := table.Acquire(&Acquisition{Key: randomKey(n + 1), Tier: tier.For(class), TTL: time.Minute, Nonce: 1}, roomNow)
		refs = append(refs, LeaseRef{Key: randomKey(n + 1), Nonce: g.Nonce})
	}
	fillWith(table, tier.For(ClassUnlisted), 1000, roomNow)
	for i, want := range []uint32{93, 100} {
		if _, _, err := table.SettleMeters(refs[i], nil, Meters{{Name: "m", Cost: 7}}, roomNow); err != nil {
			t.Fatal(err)
		}
		if d := table.Check(refs[i].Key.Meter("m"), tier.Meter("m"), 0, roomNow); d.Remaining != want {
			t.Errorf("key %d has %d left of its meter, want %d", i, d.Remaining, want)
		}
	}
	if _, err := table.SetUsage(UsageUpdate{Key: randomKey(9), Per: CalendarMonth, RenewsOn: 1, Used: 5}, roomNow); err != nil {
		t.Errorf("an import: %v", err)
	}
}

func TestFloodLeavesLeaseMemoryForCustomersAndTheirItems(t *testing.T) {
	tier := goldenTier(t, TierSpec{Name: "t", Windows: []Window{{2, time.Hour}}, Concurrent: 1})
	table := customersTable(t, Config{MaxKeys: 100_000, MaxLeaseMemory: 1 << 20})
	n := 0
	granted := func(class Class, sponsor Sponsor) bool {
		n++
		g, err := table.Acquire(&Acquisition{Key: randomKey(n), Tier: tier.For(class), TTL: time.Minute, Sponsor: sponsor}, roomNow)
		return err == nil && g.Granted
	}
	for _, class := range []Class{ClassSecondary, ClassUnlisted} {
		for granted(class, 0) {
		}
	}
	if used := table.LeaseMemory(); used < 1<<20 || used > 1<<20+1000 {
		t.Errorf("the flood has %d bytes", used)
	}
	for granted(ClassItem, 1) {
	}
	if !granted(ClassItem, 2) || !granted(ClassCustomer, 0) {
		t.Error("a customer or its item gets no lease")
	}
	if _, ever := table.LastLeaseMemoryFull(); ever {
		t.Error("the table says that customers lack memory")
	}
	for granted(ClassCustomer, 0) {
	}
	if used, most := table.LeaseMemory(), table.LeaseCapacity(); used < most || used > most+1000 {
		t.Errorf("leases have %d bytes, want %d", used, most)
	}
}
