// A node that is still looking a key up can't know whether another node has granted a run. In virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { allowed, denied, Rig } from './virtual.ts'

const meters = { tokens: { limit: 0, remaining: 0, resetAfterMs: 0, reason: 0, reserved: 0, windows: [] } }
const lookupPending = denied(1000, { reason: 'REASON_LOOKUP_PENDING', limit: 0, meters })

for (const also of [[], ['organization']]) {
  const keys = ['key', ...also]
  const kind = also.length > 0 ? 'two keys' : 'one key'

  /** Begins a run that gets no lease, and returns its attempt at each key once a node has it. */
  const begin = async (rig: Rig): Promise<unknown[]> => {
    rig.limiter.acquire('key', { runId: 'run', cost: 7, meters: { tokens: 100 }, also }).catch(() => {})
    await rig.clock.run()
    return attemptsOf(rig)
  }

  const attemptsOf = (rig: Rig): unknown[] => keys.map(key => rig.inFlight(key)[0]?.attempt)

  /** Lets time pass until the client asks for the leases again, and checks that it does so with the same attempts. */
  const expectSearch = async (rig: Rig, attempts: unknown[]): Promise<void> => {
    for (let ms = 0; ms < 1000 && rig.pending.size === 0; ms++) await rig.clock.run(1)
    assert.deepEqual(attemptsOf(rig), attempts)
  }

  const expectFreed = async (rig: Rig, attempts: unknown[], refund: { cost: number | undefined } = { cost: 0 }): Promise<void> => {
    await expectSearch(rig, attempts)
    await rig.respond(allowed)
    assert.deepEqual([...rig.pending].map(call => call.request), keys.map(() => ({ leaseId: 'lease', ...refund, meters: { tokens: 0 } })))
  }

  /** Has the second node respond while the first is silent. */
  const overtake = async (rig: Rig, decision: object): Promise<void> => {
    await rig.clock.run(110)
    const [first, second] = rig.pending
    assert.ok(first && second)
    rig.pending.delete(first)
    await rig.respond(decision)
  }

  test(`${kind}: the lease of an earlier try is freed`, async t => {
    const rig = new Rig(t, { timeoutMs: 300 }, 2)
    const attempts = await begin(rig)
    await overtake(rig, lookupPending)
    await expectFreed(rig, attempts)
  })

  for (const fail of ['closed', 'open'] as const) {
    test(`${kind}: the lease of an earlier call that failed ${fail} is freed`, async t => {
      const rig = new Rig(t, { fail })
      const attempts = await begin(rig)
      await rig.clock.run(60)
      await begin(rig)
      await rig.respond(lookupPending)
      await expectFreed(rig, attempts, { cost: fail === 'open' ? undefined : 0 })
    })
  }

  test(`${kind}: freeing goes on until the key is known`, async t => {
    const rig = new Rig(t, { fail: 'closed' })
    const attempts = await begin(rig)
    await rig.clock.run(60)
    for (let i = 0; i < 2; i++) {
      await expectSearch(rig, attempts)
      await rig.respond(lookupPending)
    }
    await expectFreed(rig, attempts)
  })

  test(`${kind}: a retry gets the lease that could not be freed yet`, async t => {
    const rig = new Rig(t, { fail: 'closed' })
    const attempts = await begin(rig)
    await rig.clock.run(60)
    await expectSearch(rig, attempts)
    await rig.respond(lookupPending)
    assert.deepEqual(await begin(rig), attempts)
  })

  test(`${kind}: a denial leaves something to free only if there was another try`, async t => {
    const rig = new Rig(t, { timeoutMs: 300 }, 2)
    await begin(rig)
    await rig.respond(lookupPending)
    await rig.clock.run(200)
    assert.equal(rig.pending.size, 0, 'after the only try')
    const attempts = await begin(rig)
    await overtake(rig, denied(1000, { meters }))
    await expectFreed(rig, attempts)
  })
}
