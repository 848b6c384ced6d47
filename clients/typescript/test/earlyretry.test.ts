// Retry-After is short only if the estimates of other requests are in the way.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { limitUsage } from '@overten/sluice'
import { requestOf, responseTo } from './models.ts'
import { Cluster, connect } from './nodes.ts'

const policy = `
tiers:
  std: {windows: [{limit: 4, per: 1h}], concurrent: 5, meters: {tokens: [{limit: 1000, per: 1h}]}}
default_tier: std
`

test('only estimates shorten the wait', async t => {
  const limiter = await connect(t, (await Cluster.start(t, 1, [], policy)).target)
  const isShort: Record<string, boolean> = {}
  const probe = (key: string) => async (): Promise<void> => {
    const denial = await limiter.check(key)
    assert.ok(denial.retryAfterMs! > 3_000_000)
    isShort[key] = Number(denial.headers['Retry-After']) <= 20
  }
  await limiter.reserve('reserved', 4, probe('reserved'))
  await limiter.reserve('a', { cost: 4, also: ['further'] }, probe('further'))
  await limiter.reserve('b', { cost: 1, also: [{ key: 'own', cost: 4 }] }, probe('own'))
  await limiter.run('run', { cost: 4 }, probe('run'))
  await limitUsage(limiter, responseTo(), { key: 'model', cost: 4, body: requestOf(5, 5) }, probe('model'))
  assert.deepEqual(isShort, { reserved: true, further: true, own: false, run: false, model: false })
})
