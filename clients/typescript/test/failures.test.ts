// What goes wrong with a client that is written by hand, before three real nodes.
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { LimitReached, Sluice, SluiceError } from '@overten/sluice'
import { Cluster, connect, until } from './nodes.ts'

/** Stands still, as a parser or a compressor does that was not made for an event loop. */
function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}

/** Reports whether a run of this key would be denied for lack of a slot. */
async function isFull(limiter: Sluice, key: string, tier = 'free'): Promise<boolean> {
  try {
    await (await limiter.acquire(key, { tier, cost: 0 })).release()
    return false
  } catch (error) {
    if (error instanceof LimitReached) return error.decision.reason === 'concurrency_limited'
    throw error
  }
}

test('a node hangs for 4 s while jobs run', async t => {
  const cluster = await Cluster.start(t)
  const keys = ['key-0', 'key-1', 'key-2']
  const limiter = await connect(t, cluster.target, {}, keys)
  const signals: AbortSignal[] = []
  const { promise: finished, resolve: finish } = Promise.withResolvers<void>()
  const jobs = Array.from({ length: 6 }, (_, i) =>
    limiter.run(keys[i % 3]!, { ttlMs: 9000 }, async signal => {
      signals.push(signal)
      await finished
    }),
  )
  await until('all jobs run', () => signals.length === 6)
  cluster.signal(0, 'SIGSTOP')
  await sleep(4000)
  cluster.signal(0, 'SIGCONT')
  await sleep(2500) // until each was renewed since
  assert.deepEqual(signals.map(s => s.aborted), Array(6).fill(false))
  for (const key of keys) assert.ok(await isFull(limiter, key), `${key} has lost a slot`)
  finish()
  await Promise.all(jobs)
})

test("the caller's own mistakes never fail open", async t => {
  const limiter = await connect(t, (await Cluster.start(t, 1)).target, { fail: 'open' })
  const wrong: [string, object][] = [['k'.repeat(300), {}], ['', {}], ['half \ud800', {}], ['key', { cost: -1 }], ['key', { tier: 'none' }], ['key', { also: [{ key: 'key' }] }], ['key', { requestId: 17 }]]
  const isWrong = (error: Error) => error instanceof SluiceError && error.name === 'SluiceError' && !error.message.includes('kkk')
  for (const [key, options] of wrong) {
    await assert.rejects(limiter.require(key, options), isWrong)
    await assert.rejects(limiter.acquire(key, { runId: 'one', ...options }), isWrong)
  }
})

test('an API that fails open starts without nodes', async () => {
  const make = (fail: 'open' | 'closed') => new Sluice('127.0.0.1:1', { fail, log: { info() {}, warn() {} } })
  const [open, closed] = [make('open'), make('closed')]
  await open.ready(100)
  assert.equal((await open.check('key')).decided, false)
  assert.equal(await open.run('key', signal => signal.aborted), false)
  await assert.rejects(closed.ready(100), /ECONNREFUSED/)
  await Promise.all([open.close(), closed.close()])
})

test('a closed client decides nothing, and says why', async () => {
  const warnings: string[] = []
  const make = (fail: 'open' | 'closed') => new Sluice('127.0.0.1:1', { fail, log: { info() {}, warn: message => void warnings.push(message) } })
  const [open, closed] = [make('open'), make('closed')]
  await Promise.all([open.close(), closed.close()])
  assert.equal((await open.require('key')).decided, false)
  assert.match(warnings.join(), /the client is closed/)
  await assert.rejects(closed.require('key'), /the client is closed/)
})

test('the event loop is blocked for longer than a call may take', async t => {
  const limiter = await connect(t, (await Cluster.start(t)).target, { fail: 'open', timeoutMs: 500 })
  const checks = Array.from({ length: 60 }, () => limiter.check('key'))
  block(1000)
  const decisions = await Promise.all(checks)
  assert.equal(decisions.filter(d => d.allowed).length, 10)
})

test('a job blocks the event loop for longer than its lease lives', async t => {
  const limiter = await connect(t, (await Cluster.start(t)).target)
  await limiter.run('key', { ttlMs: 1000 }, async () => {
    await limiter.run('key', { ttlMs: 1000 }, async signal => {
      block(3500)
      assert.ok(await isFull(limiter, 'key'), 'a slot was given away')
      assert.equal(signal.aborted, false)
    })
  })
})

test('a job is told that its slot is lost', async t => {
  const cluster = await Cluster.start(t, 1)
  const limiter = await connect(t, cluster.target)
  await limiter.run('key', { ttlMs: 1000 }, async signal => {
    await cluster.stop(0, 'SIGKILL')
    await until('the signal is aborted', () => signal.aborted)
    assert.match(String(signal.reason), /the lease is lost/)
  })
})

test('nodes that were gone are connected again soon', async t => {
  const cluster = await Cluster.start(t)
  const limiter = await connect(t, cluster.target)
  await Promise.all([0, 1, 2].map(i => cluster.stop(i, 'SIGKILL')))
  await assert.rejects(limiter.check('key'), { name: 'Undecided' })
  await sleep(15_000) // by then gRPC's own pause has grown to 10 s
  await cluster.startAll()
  await limiter.ready(3000)
  assert.ok((await limiter.check('key')).allowed)
})

test('one node of three hangs', async t => {
  const cluster = await Cluster.start(t)
  const limiter = await connect(t, cluster.target)
  const keys = Array.from({ length: 60 }, (_, i) => `key-${i}`)
  cluster.signal(0, 'SIGSTOP')
  // A second client waits for the takeover, so the first one still has to find out that the node hangs.
  await connect(t, cluster.target.split(',').slice(1).join(), {}, keys)
  // One call at a time: a client whose own thread is overloaded doesn't ask another node.
  for (const key of keys) assert.ok((await limiter.check(key)).allowed)
})

for (const way of ['SIGTERM', 'exit', 'throw']) {
  test(`slots are free when the process ends by ${way}`, async t => {
    const cluster = await Cluster.start(t, 1)
    const limiter = await connect(t, cluster.target)
    const job = fork(new URL('job.ts', import.meta.url), [cluster.target, way], { stdio: 'ignore' })
    await once(job, 'message')
    assert.ok(await isFull(limiter, 'key'))
    const exit = once(job, 'exit')
    if (way === 'SIGTERM') job.kill('SIGTERM')
    else job.send('end')
    assert.deepEqual(await exit, { SIGTERM: [null, 'SIGTERM'], exit: [3, null], throw: [1, null] }[way])
    assert.equal(await isFull(limiter, 'key'), false, 'its slots are still taken')
  })
}
