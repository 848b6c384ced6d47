// Package lookup calls the user's application to find the customer and tier of an API key, and
// caches the responses. Nodes and the gateway share it. It knows nothing of ports or the cluster:
// each process asks by itself, and only in an outage turns to a [Fallback] that its owner supplies.
// Organizations are known through their keys, also those in other caches: see organization.go.
//
// # States of a key
//
//	new ──Get──▶ waiting ──found──▶ in use ──idle for ten TTLs──▶ idle ──MaxStale──▶ new
//	 ▲             │  │              │  ▲ refreshed every TTL      │
//	 ├───failed────┘  │              │  └────── waiting ◀───Get────┘
//	 └──5 s── unknown ◀──────────────┘
//
// A key in use is answered from memory. An idle key waits like a new one, unless its answer is
// younger than the TTL, and keeps its last answer in case the application is down. Keys from the
// feed of changes start as idle. An invalid entry counts as a failure for that key only, and so does
// a key that makes whole requests fail. entry.go says what is used of such an entry. verify.go has the
// rules for keys that need only their status, such as those that the policy lists.
//
// # Parts
//
// Callers put jobs into the queue, and the sweep makes one for each key in use in every round. One
// goroutine, the dispatcher, turns jobs into requests, and decides what follows a failure (retry.go).
// The feed polls in a goroutine of its own (feed.go). freshness.go decides which answers may be used,
// and package account what they mean.
//
// # Invariants
//
//   - While the application keeps up, an answer in use is at most one TTL and one lookup old.
//   - No answer admits a key after MaxStale, and an answer never replaces one that was asked for later.
//   - An idle key gets an answer older than the TTL only if lookups keep failing or hang, if its own
//     entry is invalid, or if it would otherwise get the default tier.
//   - The dispatcher runs at most maxInFlight lookups at a time, and starts them minGap apart on average.
//   - Keys that callers wait for never share a request with refreshes, and neither kind can starve
//     the other.
//   - Unknown keys live in a table of fixed size. Only a known key can evict a known key, and a key
//     from the feed never evicts one that is in use.
//   - Raw keys are not kept.
//
// # Locks
//
// A shard's lock comes before those of the queue, the member index and health. None is held during a
// request.
package lookup
