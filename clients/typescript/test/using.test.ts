// Leases and clients that are declared with `await using`.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { compileFunction } from 'node:vm'
import { FakeSluice, LimitReached, Sluice } from '@overten/sluice'
import { Cluster, connect } from './nodes.ts'

const policy = `
tiers:
  single: {windows: [{limit: 100, per: 1h}], concurrent: 1}
`

test("the README's function holds its slot while it works, and frees it when it returns or throws", async t => {
  const readme = readFileSync('node_modules/@overten/sluice/README.md', 'utf8')
  const source = /^async function report.*?^}/ms.exec(readme)![0]
  const limiter = await connect(t, (await Cluster.start(t, 1, [], policy)).target)
  const report = (outcome: () => string) => {
    const makeReport = async () => {
      await assert.rejects(limiter.acquire('key'), LimitReached)
      return outcome()
    }
    const call = compileFunction(`return (${source})('key')`, ['limiter', 'makeReport']) as (...values: unknown[]) => Promise<string>
    return call(limiter, makeReport)
  }

  assert.equal(await report(() => 'done'), 'done')
  await assert.rejects(report(() => assert.fail('no paper')), /no paper/)
  await limiter.run('key', () => {}) // which needs the only slot
})

test('the end of the block settles the cost', async t => {
  for (const limiter of [await connect(t, (await Cluster.start(t, 1, [], policy)).target), new FakeSluice({ limit: 100 })]) {
    {
      await using lease = await limiter.acquire('key', { cost: 40 })
      lease.cost = 7
    }
    assert.equal((await limiter.check('key', { cost: 0 })).remaining, 93)
  }
})

test('a lease that was detached keeps its slot after the block', async t => {
  const limiter = await connect(t, (await Cluster.start(t, 1, [], policy)).target)
  const handOver = async () => {
    await using lease = await limiter.acquire('key')
    return await lease.detach()
  }
  const id = await handOver()
  await assert.rejects(limiter.acquire('key'), LimitReached)
  await limiter.attach(id, () => {})
})

test('the end of the block closes a client, and frees its slots', async t => {
  const { target } = await Cluster.start(t, 1, [], policy)
  const other = await connect(t, target)
  let signal: AbortSignal
  {
    await using limiter = new Sluice(target, { timeoutMs: 2000 })
    signal = (await limiter.acquire('key', { ttlMs: 600_000 })).signal
  }
  assert.match(String(signal.reason), /the client is closed/)
  await other.run('key', () => {})
})
