// Nodes restart in turn, and one hangs, while requests and runs go on.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { LimitReached, Undecided } from '@overten/sluice'
import { Cluster, connect } from './nodes.ts'

/** A node that hangs is noticed by the others, which take its keys over, within this time. */
const takeoverMs = 2000
/** What a node has counted within this time before it hangs may not have reached its copy: such hits are lost. */
const unsentMs = 100
const timeoutMs = 2000

test('three nodes restart in turn and one hangs, under 50 requests a second and ten runs', async t => {
  const cluster = await Cluster.start(t)
  const log: string[] = []
  const keys = ['runs', ...Array.from({ length: 40 }, (_, i) => `key-${i}`)]
  const limiter = await connect(t, cluster.target, { timeoutMs, log: { warn: m => log.push(m), info() {} } }, keys)

  let isOver = false
  t.after(() => (isOver = true))
  let hungUntil = 0
  const allowed = new Map<string, { asked: number; answered: number }[]>() // each key's requests that passed
  const failures: string[] = []
  const jobs = Array.from({ length: 10 }, () =>
    limiter.run('runs', { tier: 'many', ttlMs: 10_000 }, async signal => {
      while (!isOver && !signal.aborted) await sleep(20)
      return signal.aborted ? String(signal.reason) : 'done'
    }),
  )
  const requests = (async () => {
    const checks: Promise<void>[] = []
    for (let i = 0; !isOver; i++) {
      const key = keys[1 + (i % 40)]!
      const asked = performance.now()
      checks.push(
        limiter.check(key).then(
          d => void (d.allowed && allowed.set(key, [...(allowed.get(key) ?? []), { asked, answered: performance.now() }])),
          error => void (error instanceof Undecided && asked < hungUntil ? 0 : failures.push(`${key}: ${error}`)),
        ),
      )
      await sleep(20)
    }
    await Promise.all(checks)
  })()

  for (const i of [0, 1, 2]) {
    await cluster.stop(i)
    cluster.startNode(i)
    await cluster.untilReady(i)
    await sleep(1000)
  }
  const hung = performance.now()
  hungUntil = hung + takeoverMs
  cluster.signal(1, 'SIGSTOP')
  await sleep(5000)
  cluster.signal(1, 'SIGCONT')
  await sleep(2000)
  const another = limiter.acquire('runs', { tier: 'many' })
  await assert.rejects(another, (error: Error) => error instanceof LimitReached && error.decision.reason === 'concurrency_limited', `a slot was given away\n${log.join('\n')}`)
  isOver = true
  await requests
  assert.deepEqual(await Promise.all(jobs), Array(10).fill('done'))
  assert.deepEqual(failures, [], log.join('\n'))
  for (const [key, times] of allowed) {
    // A request that was on its way when the node hung may have been counted just before, though its answer is read afterwards.
    const counted = times.filter(t => t.answered < hung - unsentMs || t.asked > hung).map(t => Math.round(t.answered - hung))
    assert.ok(counted.length <= 10, `${key} has passed its limit of 10, at these times after the node hung: ${counted.join()}`)
  }

  const leases = await Promise.all(Array.from({ length: 10 }, () => limiter.acquire('runs', { tier: 'many' }))) // none is left behind
  await Promise.all(leases.map(l => l.release()))
})
