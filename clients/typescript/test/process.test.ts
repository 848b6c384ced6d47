// The client leaves alone what belongs to the application's process.
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { FakeSluice, LimitReached, Sluice, Undecided } from '@overten/sluice'
import { Cluster, connect, until } from './nodes.ts'

const killed = [null, 'SIGTERM']
const endings = { once: [5, null], prependOnce: [5, null], 'signal-exit': killed, raiseLater: killed, emit: killed, busy: killed }
for (const [way, ending] of Object.entries(endings)) {
  test(`SIGTERM frees the slots, and otherwise does what it does without the client: ${way}`, { timeout: 120_000 }, async t => {
    const cluster = await Cluster.start(t, 1)
    const limiter = await connect(t, cluster.target)
    const job = fork(new URL('job.ts', import.meta.url), [cluster.target, way], { stdio: 'ignore' })
    t.after(() => job.kill('SIGKILL'))
    await once(job, 'message')
    job.kill('SIGTERM')
    assert.deepEqual(await once(job, 'exit'), ending)
    await limiter.run('key', () => {}) // which needs a free slot
  })
}

test('the client listens only while a lease or a settlement is open', async t => {
  const count = () => ['SIGTERM', 'SIGINT', 'SIGHUP', 'exit', 'newListener'].reduce((sum, event) => sum + process.listenerCount(event), 0)
  const cluster = await Cluster.start(t, 1)
  const before = count()
  const limiter = await connect(t, cluster.target)
  assert.equal(count(), before)
  await limiter.run('key', () => assert.equal(count(), before + 5))
  assert.equal(count(), before)
  await assert.rejects(limiter.acquire('key', { cost: 11 }), LimitReached)
  assert.equal(count(), before)

  await limiter.reserve('key', 2, async (_, lease) => {
    lease.cost = 1
    await cluster.stop(0, 'SIGKILL')
  })
  assert.equal(count(), before + 5, 'the settlement is still open')
  await cluster.startAll()
  await until('the client has stopped listening', () => count() === before)
})

for (const missing of ['sluice-worker.js', 'decider.js']) {
  test(`without ${missing}, a client that fails open reports a setup error`, async t => {
    const require = createRequire(import.meta.url)
    const bundle = mkdtempSync(join(tmpdir(), 'sluice-bundle-'))
    t.after(() => rmSync(bundle, { recursive: true }))
    cpSync(dirname(require.resolve('@overten/sluice')), bundle, { recursive: true, filter: path => !path.endsWith(missing) })
    const broken = require(join(bundle, 'index.js')) as { Sluice: typeof Sluice }
    const limiter = new broken.Sluice('127.0.0.1:1', { fail: 'open' })
    const expected = { name: 'SluiceError', status: 500, message: /can't start.*serverExternalPackages/ }
    await assert.rejects(limiter.ready(), expected)
    await assert.rejects(limiter.check('key'), expected)
    await assert.rejects(limiter.acquire('key'), expected)
    await limiter.close()
  })
}

test("the client draws none of the application's random numbers", async t => {
  const random = t.mock.method(Math, 'random')
  const limiter = new FakeSluice({ log: { info() {}, warn() {} } })
  limiter.down = true
  await assert.rejects(limiter.check('key'), error => error instanceof Undecided && Number(error.headers['Retry-After']) >= 30)
  assert.equal(random.mock.callCount(), 0)
})

test('the run of a request that took the last unit starts', async t => {
  const cluster = await Cluster.start(t, 1)
  const tier = '=1/1h;1'
  for (const limiter of [await connect(t, cluster.target), new FakeSluice({ limit: 1 })]) {
    assert.equal((await limiter.require('last', { tier })).remaining, 0)
    assert.ok(await limiter.run('last', { tier, alreadyCounted: true }, (_, lease) => lease.decision?.decided))
    await assert.rejects(limiter.acquire('last', { tier, cost: 0 }), LimitReached)
    await assert.rejects(limiter.reserve('last', 1, { tier, alreadyCounted: true }, () => {}), /alreadyCounted: is only for runs/)
  }
})
