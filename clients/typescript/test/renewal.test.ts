// When a lease is tried again while the limiter fails.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { load } from './virtual.ts'

const { renewalPause } = load<{ renewalPause: (ttl: number, failures: number, left: number) => number }>('leases')

test('a lease is tried in the last second of its 30', () => {
  for (let run = 0; run < 100; run++) {
    const tries: number[] = [] // how long the lease had left at each
    for (let left = 20_000; left > 0; left -= renewalPause(30_000, tries.length - 1, left)) tries.push(left)
    assert.ok(Math.min(...tries) <= 1000 && tries.length <= 12, `tries with ${tries.join(', ')} ms left`)
  }
})
