// Package sim tests the protocol of package ownership by simulating whole clusters in virtual time.
// Nodes start, drain, crash, vanish and are paused at any moment, messages are lost and networks
// split, while clients ask for units, hold leases and settle meters. Meanwhile it checks what the
// machines promise:
//
//   - Of nodes that reach each other no two may decide for one partition. They have 161 ms to settle that after the connection was
//     repaired or one woke, and longer where messages are lost.
//   - No key gets more than its limit in any window of true time, apart from what a node admitted in the last moments before it died.
//   - No key is denied a unit or a lease that it has left. Units that a reservation did not need are free once its client knows that
//     its cost counts.
//   - A lease that a client knows of and renews in time is neither lost nor granted twice. Once a client knows of its release it is
//     never live again. A node that has no state may say that it knows no lease: that is no release.
//   - After 10 s without trouble each partition has one holder, the owner by the view, with a complete copy at its successor, and no
//     writes are unmerged. No partition is without a node that decides for that long.
//   - By then a node that is set aside has no partition and no copy. It also gets rid of them within
//     10 s while it stays slow, and has its share again within 10 s after it returns.
//   - While one direction, port or link fails, no partition is without a node that decides for longer than docs/cluster.md says: see
//     partialFailures.
//   - Once all leases are released none is live anywhere.
//   - A settlement that is reported as counted counts exactly, at its holder and at every later one,
//     whatever became of its tier in the policy. One that the holder is able to count is reported so.
//   - A meter has the same guarantees as a key's window. Its units are reserved only while their
//     lease may be live.
//   - While wall clocks disagree and jump, a calendar window counts each unit in one period, and grants no period twice.
//   - A token bucket and a fixed window count no less than the units that clients got, and no more than those that nodes admitted.
//   - A count that an operator has set is neither undone nor added to the old one, in whichever order the disks come back.
//   - A table reports that it is full only if it is, and no settlement takes it beyond its limit on keys.
//
// During a split, and for a while after it, some of this need not hold: see ledger.allowErrors. But no split
// counts a unit twice, and a settled cost stands afterwards. TestBilling checks that for customers with weeks of
// usage, while links flap and nodes restart, crash and join.
//
// A run is given by its seed: the same seed always gives the same run, and a failure prints it. Most seeds
// use a naive store, which can name each unit that is lost or counted twice. The others use the limiter.Table
// of real nodes. Only these have meters. In most of them the policy changes, on each node at its own
// time, and in a third the tables are too small for all keys.
//
// # Slow nodes
//
// In about half of the seeds, or in all with -slow, nodes also stutter, stall, freeze repeatedly or
// have slow or lossy links. They ask to be set aside and return at random moments, so the detector
// is not part of the simulation. Each node hears of a request up to 2 s late, and computes its view
// with sickness.Aside. A symptom excuses what any pause or poor network does. Being set aside
// excuses nothing, and some runs have requests without symptoms to check that.
//
// # Zones
//
// TestZones runs the same trouble with two to four zones, often uneven. In some seeds nodes get their zone
// only when they restart. Whole zones crash during the trouble.
// Afterwards one more zone is lost, often while a node joins or leaves, and that must cost no more than the
// last moments of its nodes.
//
// # Two versions
//
// With make sim-versions, nodes of the commit BASE run beside today's, and a node that starts again may come back as the other
// version. Between versions messages cross as the bytes that real nodes send.
//
// Only the files today_* call machines, tables and codecs. Each of their top-level names begins with "today". The script
// testdata/base/prepare takes the same files of BASE, renames those to "base", and builds them on the packages of BASE. So no
// change of today's code reaches the old side.
//
// Both versions must keep the same promises, except that after a split the old one may count a unit of a short window
// twice, or an estimate in place of its cost.
// Outside TestBilling only today's nodes get calls for calendar windows, but the old side must carry those
// counts exactly.
//
// # Files
//
//	world, time, node      the cluster, its clocks and events, one machine and its process
//	network, view          messages between nodes, and what gossip makes of the members
//	store, naive, state    what nodes keep, in the simplest way
//	version                what the simulation needs of a version, and which one a node runs
//	today_*                today's version: machine, messages, naive store, limiter.Table and its meters
//	call, checks, runs     clients: how a call finds the node that decides, units, leases
//	reservations           clients that reserve units, and say later what they have really cost
//	meters, policy         clients that reserve and settle meters, and the policy that changes meanwhile
//	calendar               clients with calendar windows, and what is checked of their periods
//	kinds                  clients with token buckets and fixed windows, and the bounds of their counts
//	settlements            what nodes did with those meters, and what is checked against that
//	ledger, leases, check  which answers clients got, and what is checked against them
//	scenario, faults       what happens in a run, and to its nodes
//	partial                faults that concern only a part of the network
//	slow, aside            slow nodes, their requests to be set aside, and what is checked of those
//	zones                  nodes' zones, and the loss of one
//	restart, disk, forks   nodes with disks, which all end at once and start again
//	cleanstop              nodes with disks that stop in turn, after which nothing may be reported as lost
//	late                   what a node that starts late must bring
//	setusage               an operator who sets counts, and what is checked of them after restarts
//	billing, incidents     customers with weeks of usage, the incidents of a month, and the bounds of their bills
//	estimates              their reservations, which are renewed and settled on any side of a split
//	trace                  the last lines of what happened
//
// The stories in testdata are scripts of single clusters, with what happens in them: see TestStories.
package sim
