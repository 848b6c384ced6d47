// Package topkeys finds the busiest and the most denied keys for `sluice top`, in limited memory. A
// node has one Sketch for denials, one for all requests, and an exact one, which never samples, for
// the would-be denials of shadow tiers.
//
// A [Sketch] counts events by key with the Space-Saving algorithm: it has a fixed number of counters, and a key
// without a counter takes over the smallest one. The Sketch covers the current minute of the clock and the one before.
//
// There are two errors, both bounded:
//
//   - A key's count is never too high, and lacks at most 1/4096 of the events of each minute. With fewer than 4,096 keys it
//     lacks none.
//   - Above about 2,000 events a second, or 250 in a sparse Sketch, only a random sample is recorded. A count that comes from r recorded events then has a
//     standard deviation of 1/√r of its value. For a key with a thousandth of all events, r is up to 120 a minute, so that is 9 %;
//     in a sparse Sketch the same holds for a key with a hundredth.
package topkeys
