// Package policy parses and validates the policy file, which defines the tiers and their limits.
// The file may also have a directory, which lists keys with their tier and status:
//
//	tiers:
//	  free: {windows: [{limit: 10, per: 1m}], concurrent: 2}
//	  pro: {windows: [{limit: 60}, {limit: 20000, per: 1d}], concurrent: 10, max_body: 50MiB}
//	default_tier: free
//	keys:
//	  - {sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08, tier: pro}
//	  - {sha256: 60303ae22b998861bce3b28f33eec1be758a213c86c93c076dbe9f558c11c752, status: revoked}
//
// [Load] turns the file into an immutable [Policy], or into an [Error] that lists all problems with their lines. A file with
// a problem is not used at all. [Default] is the policy of a node without a file.
//
// Every request asks [Policy.Resolve]: which tier counts for this key, and may the key be used?
//
// # Words
//
//   - The directory is the list keys of the file. It has the SHA-256 of each key, never the key itself.
//   - The status of a key is active, suspended or revoked. Only an active key is decided by its tier.
//   - A meter is a further count of a key, such as its tokens. A tier or a key gives it windows, and calls name it.
//   - A plan is a tier without any_key. If one plan has a meter or a concurrency limit, all must say what they allow.
//   - A layer is one source of a key's plan. [ResolveLayers] combines them, and each changes only what it names.
//   - An override has the windows, the concurrency or the meters that an entry gives a single key.
//   - Call limits are limits that a call brings in the place of a tier's name, as "=60/1m". call_limits in the file allows
//     them. See [ParseCallLimits].
//   - A variant tells the overrides of one tier apart, so that nodes can name them to each other.
//   - The fingerprint says what a policy means. Nodes compare it to find out whether they have the same policy.
//
// # Raw keys
//
// People write raw keys into the file by mistake. So an error repeats only names that look like words and numbers that are
// short.
package policy
