// A tier with shadow: true, on a real node.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { limitUsage } from '@overten/sluice'
import { requestOf, responseTo, streamOf } from './models.ts'
import { Cluster, connect } from './nodes.ts'

const policy = `
default_tier: trial
tiers:
  trial: {windows: [{limit: 10, per: 1h}], concurrent: 1, meters: {tokens: [{limit: 100, per: 1h}]}, shadow: true}
  tight: {windows: [{limit: 1, per: 1h}], concurrent: none, meters: {tokens: unlimited}}
`

test('a dry run', async t => {
  const limiter = await connect(t, (await Cluster.start(t, 1, [], policy)).target)
  const overLimit = { reason: 'rate_limited', subject: 'key', meters: {} }

  await t.test('marks the requests over the limit', async () => {
    for (let i = 0; i < 17; i++) assert.deepEqual((await limiter.check('a')).wouldDeny, i < 10 ? undefined : overLimit)
    assert.deepEqual((await limiter.check('b', { tier: 'tight', also: [{ key: 'a' }] })).wouldDeny, overLimit)
  })

  await t.test('names the meters that would deny', async () => {
    const { wouldDeny } = await limiter.check('c', { meters: { tokens: 101 } })
    assert.deepEqual([wouldDeny?.reason, wouldDeny?.meters.tokens?.remaining], ['cost_exceeds_limit', 100])
  })

  await t.test('marks the runs over the limit', async () => {
    await limiter.run('d', {}, async (_, first) => {
      assert.equal(first.decision?.wouldDeny, undefined)
      await limiter.run('d', {}, (_, second) => assert.equal(second.decision?.wouldDeny?.reason, 'concurrency_limited'))
    })
  })

  await t.test('shrinks a reservation to what is left', async () => {
    for (let i = 0; i < 5; i++) {
      await Array.fromAsync(await limitUsage(limiter, responseTo('/'), { key: 'e', body: requestOf(10, 40) }, () => streamOf({ usage: { total_tokens: 35 } })))
    }
    const { meters } = await limiter.check('e', { cost: 0, meters: { tokens: 0 }, explain: true })
    assert.equal(meters.tokens?.windows[0]?.used, 3 * 35)
  })

  await t.test('fits an estimate that is above the limit', async () => {
    const used: (number | undefined)[] = []
    for (let i = 0; i < 3; i++) {
      const stream = await limitUsage(limiter, responseTo('/'), { key: 'f', body: requestOf(10, 400) }, () => streamOf({ usage: { total_tokens: 35 } }))
      const { meters } = await limiter.check('f', { cost: 0, meters: { tokens: 0 }, explain: true })
      used.push(meters.tokens?.windows[0]?.used)
      await Array.fromAsync(stream)
    }
    assert.deepEqual(used, [60, 35 + 60, 70 + 30])
  })
})
