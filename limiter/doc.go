// Package limiter is the rate limiting engine: it counts the requests and runs of each key in
// memory, and decides whether the next one may pass. It has no network, clock, goroutine or log.
// Every method takes the instant at which it decides, so the same calls always get the same
// answers.
//
// To ask a Sluice node, import package client. This package is what a node is built on. Other programs may use it too:
// they need a [Hasher], a [Tier] and a [Table]. What only nodes need says so.
//
// # A decision
//
// A [Hasher] turns an API key into a [Key]. A [Tier] says what the key may do. [Table.Check] finds what was admitted for
// the key, and asks each window of the tier whether there is room for the cost of the request:
//
//	units admitted in (now − period, now] + cost ≤ limit
//
// All windows must have room, or nothing is counted. Nothing is estimated. [Table.CheckAll] and [Table.AcquireAll] do the same for several keys.
//
// # Words
//
//   - A window is a limit of so many units in any period of a given length. It slides: it has no fixed beginning.
//   - A [Kind] can make a window a token bucket, or fix it to the clock. Both read the same history as a sliding window.
//   - A calendar window is a limit for each day or month, in UTC or a time zone. Only calendar windows and fixed windows depend
//     on the wall clock: see [Table.SetWallClock].
//   - A tick is the resolution of time: a millisecond, or a thousandth of the period for limits above 10,000. A tick is
//     named by its end.
//   - An entry says that so many units were admitted in one tick. The entries of a key are its history.
//   - A record is the memory of one key: 64 bytes, which is one cache line. A short history fits into it, with up to 16
//     entries of one unit each, or 8 with costs.
//   - A chunk is a further cache line, for entries that do not fit into the record.
//   - A lease is a slot for one run of a key. It lives until it is released or expires, unless it is renewed.
//   - A reservation is a lease that takes units and no slot.
//   - To settle a lease is to release it and say what the run has really cost: that then counts in place of what it took.
//   - A meter is a further count of a key, such as its tokens, with windows and a record of its own. A call takes its cost and what
//     it names of each meter, or nothing.
//   - A tombstone stands for a lease that was released, until it would have expired. So a late renewal does not bring it back.
//   - A partition is a fixed share of all keys. It has a lock of its own, and one node decides for it.
//
// # A timeline
//
// A key has a window of 3 units a second. ExampleTable runs these requests:
//
//	at          cost  answer                       history afterwards: end of the tick × units
//	   0.2 ms   1     allowed, 2 remain            1 ms × 1
//	   0.7 ms   1     allowed, 1 remains           1 ms × 2
//	 400.0 ms   1     allowed, 0 remain            1 ms × 2, 400 ms × 1
//	 400.0 ms   1     denied, try after 601 ms     the same
//	1000.7 ms   1     denied, try after 1 ms       the same
//	1001.0 ms   2     allowed, 0 remain            400 ms × 1, 1001 ms × 2
//	1400.0 ms   0     allowed, 1 remains           1001 ms × 2
//
// At 1000.7 ms the first two units are a second old, but they count until a second after the end of their tick. The last
// request is a peek: it counts nothing.
//
// # Which way it errs
//
// Rounding never admits too much. A unit may leave a window late, by less than a tick, and never leaves early. Waits are
// exact: a request that waits as long as it was told passes if nothing else was admitted meanwhile, and a millisecond
// less is too short. They are rounded up to whole milliseconds.
//
// Windows of more than a minute may count a unit up to a 250th of their period longer: for each such period a history keeps
// about 4 KB of old entries, however many hits there were. What is younger than a minute is not touched, and no wait that was
// returned becomes too short. thin.go has the rules.
//
// A token bucket refills once a millisecond, so it may have a unit less than a millisecond early. That never adds up. While
// leases may give units back to a bucket that has hundreds of entries, it may lack up to a 250th of its burst.
//
// # How long a call takes
//
// A call locks the partition of its key, or those of its keys. Most take less than a microsecond. A key may have 100,000 leases that expire at
// the same instant: each call forgets only a few dozen of them, and still counts exactly those that live.
//
// Two calls hold the lock for a time that grows with the partition. Capture copies its memory, and leaves the encoding for later.
// Merge writes each history anew that the other holder has added to, and so does ApplyFrom on a copy. BenchmarkBesideBulkWork
// measures them.
//
// No decision takes longer as a key has more hits: a long history is never written anew, and one that has expired
// is freed as a whole. A token bucket is the exception: after a refund it replays the entries since its oldest lease.
// BenchmarkLongestCall measures the longest calls for one key.
//
// # Copies
//
// In a cluster one node, the holder, decides for a partition. It records what changes, and sends a snapshot and then all
// [Changes] to the nodes that keep a copy:
//
//	holder:  Record ── Capture ── Check, Acquire, … ── TakeInto ── Check, … ── TakeInto
//	                      │ AppendTo                      │                       │
//	                      │ Decode                        │                       │
//	copy:              Replace ─────────────────────── ApplyFrom ───────────── ApplyFrom ── Permit
//
// After a split, a holder passes what the other one admitted from Decode to [Table.Merge] instead. AppendTo and Decode take
// long and need no lock. All other steps happen at once under the partition's lock.
//
// A copy that has all changes decides, once it is permitted, as the holder would have. The engine does not know which node
// may decide: [Table.Permit] says until when this table may. Each answer carries that instant, so that it is not sent later.
//
// Instants differ from node to node. Whoever reads a snapshot or changes says what to add to them. That is rounded up to a
// millisecond, so units may leave a window so much later after a move, never earlier. Nodes start their clocks far above the
// longest period, so that whatever a node may send has an instant on every other.
//
// # Code tour
//
// The sliding window decides whether a request fits into a key's limit:
//
//  1. example_test.go runs the timeline above.
//  2. [Table.Check] in table.go locks the key's partition. decision.go then asks each window
//     whether it has room. fast.go is a shortcut for the most common requests, which you can skip
//     at first.
//  3. history.go stores when a key's requests were allowed, and search.go finds the start of a
//     window in that history. record.go, entry.go and chunk.go have the layout in memory.
//
// A lease holds one slot of a concurrency limit until it is released or expires:
//
//  1. lease.go defines a lease, and leaseset.go holds the leases of one key.
//  2. run.go acquires and renews leases.
//  3. settle.go releases a lease, and replaces a reservation's estimate with the real cost.
//
// The tour in cluster/internal/ring/doc.go continues with the node that counts a key.
//
// # Where things are
//
//	units, tier, identity      what goes in: instants, costs, limits, hashed keys
//	config, sweep              how a table is made, and how it gives memory back
//	table, partition, run      the calls that decide, and the lock
//	together, acquireall       those for several keys: all are counted, or none
//	meter, meterlease          further counts of a key, and what leases take of them
//	reserved                   how much of a meter may come back
//	kind, fixed                windows that don't slide; those that are fixed to the clock
//	bucket, bucketlevel        the arithmetic of a token bucket, and how its level follows from a history
//	bucketcount, overdraft     how it counts, also beyond its burst
//	bucketfast                 its shortcuts for the usual request
//	summary                    what replaces the entries that these windows no longer need
//	zone                       when the days of a time zone begin
//	calendar, calendartier     dates, days and months; tiers that renew on another day
//	quota                      tiers with one customer's monthly limits
//	calendarcount              which period a key is in, and how its windows are decided
//	calendarrecord             how the counts of periods are stored
//	calendarlease              how leases settle in their periods
//	pending                    what calls over several tables may give back
//	decision, reason           the arithmetic of windows, and why a request is denied
//	fast, prefetch             the same for most requests, and memory that is fetched ahead
//	history, entry, search     what was admitted to a key, how it is encoded, and how an entry is found
//	timeline                   the same as a plain list, in which it travels and is merged
//	thin, periods              which old entries are left out for long windows
//	record, records            the memory of a key, and the hash table of all keys of a partition
//	chunk, index               the further memory of a long history
//	arena, mapping             where all that memory comes from
//	lease, leasedetails, seal  a lease, its meters and periods, and its id
//	leaseset, leaselist        the leases of a key
//	expiry, tombstone          their order, and what is left of those that have ended
//	leasememory, unstored      how much memory they take, its limit, and dry runs beyond that
//	settle, giveback, remove   the real cost of a run, and how units leave a history before their time
//	permit, doubt, epoch       whether a partition may be decided for, and what it may lack
//	recorder, dirty            what changes, for the copies
//	capture, snapshot          how a state leaves a table, and how it enters one
//	apply, merge               changes for a copy; what two holders admitted at the same time
//	mergeoverlap, correction   the same, where the two may have counted the same requests
//	refund                     how their reservations are made comparable
//	section, note              which parts of a partition's history a state has, and how that is encoded
//	split, mergereleases       the leases that are open during a split, and their releases on either side
//	mergeretries               an acquisition that both sides have granted
//	fit, mergestored           the counts of a disk that arrives after the partition has begun
//	encoding, leasetext        all of this as bytes
//	extension                  what later releases may add to those bytes
//	readusage, setusage        the usage of a key, and how operators replace it
//	usagemark, mergemarks      what keeps a late disk from undoing that
//	inspect, occupancy         what else operators ask
package limiter
