// Package lookup asks the application whose an API key is, and caches the answers. Nodes and the
// gateway share it. It knows nothing of ports or the cluster: each process asks by itself, and
// only in an outage turns to a [Fallback] that its owner supplies. Organizations are known through
// their keys, also those in other caches: see organization.go.
//
// # States of a key
//
//	new ──Get──▶ waiting ──found──▶ in use ──idle for ten TTLs──▶ idle ──MaxStale──▶ new
//	 ▲             │  │              │  ▲ refreshed every TTL      │
//	 ├───failed────┘  │              │  └────── waiting ◀───Get────┘
//	 └──5 s── unknown ◀──────────────┘
//
// A key in use is answered from memory. An idle key waits like a new one, but keeps its last answer
// in case the application is down. An invalid entry counts as a failure for that key only, and so
// does a key that makes whole requests fail: see request.go.
//
// # Invariants
//
//   - While the application keeps up, an answer in use is at most one TTL and two lookups old.
//   - No answer is used after MaxStale, and an answer never replaces one that was asked for later.
//   - At most maxInFlight requests run at a time, and they start at least minGap apart.
//   - New keys can't starve refreshes, nor the other way round: each has a share of every request.
//   - Unknown keys live in a table of fixed size. Only a known key can evict a known key.
//   - Raw keys are not kept.
//
// # Locks
//
// A shard's lock comes before the queue's and the member index's. None is held during a request.
//
// This package belongs to the implementation and may change without notice.
package lookup
