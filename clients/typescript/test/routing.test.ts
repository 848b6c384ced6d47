// Calls go to the leaders of real nodes, also when the cluster changes and connections get old.
import assert from 'node:assert/strict'
import { createHash, randomUUID } from 'node:crypto'
import { test } from 'node:test'
import type { Sluice } from '@overten/sluice'
import { Cluster, connect, until } from './nodes.ts'
import { load } from './virtual.ts'

/** Keys that have only their organization's limits. */
const members = Array.from({ length: 30 }, (_, i) => `member-${i}`)
const policy = JSON.stringify({
  tiers: { many: { windows: [{ limit: 1_000_000, per: '1h' }], concurrent: 100 } },
  default_tier: 'many',
  organizations: Object.fromEntries(members.map(key => [`of-${key}`, { tier: 'many' }])),
  keys: members.map(key => ({ sha256: createHash('sha256').update(key).digest('hex'), organization: `of-${key}`, tier: '@organization' })),
})

const newKeys = () => members.map((_, i) => randomUUID() + 'é'.repeat(3 * i))

/** Partitions may still be moving, and a busy machine may cause a second try. */
async function untilNothingIsForwarded(cluster: Cluster, calls: () => Promise<unknown>[], hosts = cluster.hosts): Promise<void> {
  await until('no call is forwarded', async () => {
    const before = await cluster.count(/^sluice_forwards_total/, hosts)
    await Promise.all(calls())
    return (await cluster.count(/^sluice_forwards_total/, hosts)) === before
  })
}

test('SipHash has the values of its specification', () => {
  const { siphash } = load<{ siphash: (key: Int32Array, text: string) => object }>('siphash')
  const key = Int32Array.of(0x03020100, 0x07060504, 0x0b0a0908, 0x0f0e0d0c)
  const message = String.fromCharCode(...Array(15).keys())
  assert.deepEqual([siphash(key, message), siphash(key, '')], [{ high: 0xa129ca61, low: 0x49be45e5 }, { high: 0x726fdb47, low: 0xdd0e0e31 }])
})

test('a client that knows one node calls each leader, also when nodes are added and that node leaves', async t => {
  const cluster = await Cluster.start(t, 3, ['--set-aside=false'], policy)
  const ways = [
    (limiter: Sluice, key: string, tier?: string) => limiter.require(key, { tier }),
    (limiter: Sluice, key: string, tier?: string) => limiter.run(key, { tier }, () => {}),
  ]
  for (const way of ways) {
    const limiter = await connect(t, `${cluster.hosts[0]}:7070`, { timeoutMs: 20_000 })
    await untilNothingIsForwarded(cluster, () => newKeys().map(key => way(limiter, key)))
    await untilNothingIsForwarded(cluster, () => members.map(key => way(limiter, `of-${key}`, '@organization')))
    await untilNothingIsForwarded(cluster, () => members.map(key => way(limiter, key)))
  }
  const limiter = await connect(t, `${cluster.hosts[0]}:7070`, { timeoutMs: 20_000 })
  const calls = () => newKeys().map(key => limiter.require(key))
  await untilNothingIsForwarded(cluster, calls)
  await cluster.stop(2)
  await untilNothingIsForwarded(cluster, calls, cluster.hosts.slice(0, 2))
  cluster.startNode(2)
  await cluster.untilReady(2)
  await cluster.stop(0)
  await untilNothingIsForwarded(cluster, calls, cluster.hosts.slice(1))
  assert.ok((await cluster.count(/^sluice_calls_total.*CheckStream/, cluster.hosts.slice(2))) > 0)
})

test('no call fails or counts twice when connections get old', async t => {
  const cluster = await Cluster.start(t, 1, ['--max-connection-age', '1s'], policy)
  const limiter = await connect(t, cluster.target, { timeoutMs: 20_000 })
  let rounds = 0
  for (const end = performance.now() + 3500; performance.now() < end; rounds++) {
    await Promise.all([limiter.require('key'), limiter.require('key'), limiter.run('key', () => {})])
  }
  assert.equal((await limiter.check('key', { cost: 0 })).remaining, 1_000_000 - 3 * rounds)
})
