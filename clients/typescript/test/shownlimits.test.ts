// Which numbers a response shows when there are shadow tiers, reported usage, or headers of the application's own.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { test, type TestContext } from 'node:test'
import express from 'express'
import fastify from 'fastify'
import { limitErrors, limitUsage, rateLimit, type Key, type Sluice } from '@overten/sluice'
import * as plugin from '@overten/sluice/fastify'
import { requestOf } from './models.ts'
import { Cluster, connect, listen } from './nodes.ts'

const policy = `
default_tier: pro
tiers:
  pro: {windows: [{limit: 100, per: 1h}], concurrent: 1, meters: {tokens: [{limit: 1000, per: 1h}]}}
  small: {windows: [{limit: 100, per: 1h}], concurrent: 1, meters: {tokens: [{limit: 600, per: 1h}]}}
  jobs: {windows: unlimited, concurrent: 1, meters: {tokens: unlimited}}
  trial: {windows: [{limit: 3, per: 1h}], concurrent: 1, meters: {tokens: [{limit: 300, per: 1h}]}, shadow: true}
`

type Fields = Record<string, string>

/** What the application does. It sets `earlier` before Sluice's middleware runs, and `later` in the route. */
interface Application {
  status?: number
  earlier?: Fields
  later?: Fields
  work?: () => Promise<unknown>
}

const keyIn = (tier: string, tokens?: number): Key => ({ key: randomUUID(), tier, ...(tokens && { meters: { tokens } }) })

function numbers(limit: number, remaining: number, meter = ''): Fields {
  return { [`limit${meter}`]: String(limit), [`remaining${meter}`]: String(remaining), [`reset${meter}`]: 'later' }
}

/** Returns a response's X-RateLimit headers without that prefix. Sluice's resets vary, so they become "later". */
async function shown(url: string): Promise<Fields> {
  const response = await fetch(url)
  await response.text()
  const found = [...response.headers].filter(([name]) => name.startsWith('x-ratelimit-'))
  return Object.fromEntries(found.map(([name, value]) => [name.replace('x-ratelimit-', ''), value.length === 10 ? 'later' : value]))
}

/** Each of these starts a server with a middleware for each item of `layers`, and returns its URL. */
const frameworks = {
  express(t: TestContext, limiter: Sluice, layers: Key[][], { status = 200, earlier = {}, later = {}, work }: Application): Promise<string> {
    const app = express().use((_request, response, next) => {
      response.set(earlier)
      next()
    })
    for (const keys of layers) app.use(rateLimit(limiter, { key: () => keys }))
    app.get('/', async (_request, response) => {
      await work?.()
      response.status(status).set(later).end()
    })
    return listen(t, app.use(limitErrors))
  },
  async fastify(t: TestContext, limiter: Sluice, layers: Key[][], { status = 200, earlier = {}, later = {}, work }: Application): Promise<string> {
    const app = fastify().setErrorHandler(plugin.limitErrors)
    t.after(() => app.close())
    app.addHook('onRequest', async (_request, reply) => void reply.headers(earlier))
    for (const keys of layers) await app.register(plugin.rateLimit, { limiter, key: () => keys })
    app.get('/', async (_request, reply) => {
      await work?.()
      return reply.code(status).headers(later).send()
    })
    return app.listen({ port: 0, host: '127.0.0.1' })
  },
}

test('the limits that a response shows', async t => {
  const limiter = await connect(t, (await Cluster.start(t, 1, [], policy)).target)

  for (const [name, serve] of Object.entries(frameworks)) {
    const get = async (layers: Key[][], application: Application = {}) => shown(await serve(t, limiter, layers, application))

    await t.test(`${name}: an enforced limit hides a shadow limit`, async () => {
      for (const tiers of [['pro', 'trial'], ['trial', 'pro']]) {
        const expected = { ...numbers(100, 99), ...numbers(1000, 990, '-tokens') }
        assert.deepEqual(await get([tiers.map(tier => keyIn(tier, 10))]), expected)
        assert.deepEqual(await get(tiers.map(tier => [keyIn(tier, 10)])), expected)
      }
      assert.deepEqual(await get([[keyIn('trial', 10)], [keyIn('pro')]]), { ...numbers(100, 99), ...numbers(300, 290, '-tokens') })
    })

    await t.test(`${name}: the application's 429 gets only the meters`, async () => {
      const meters = numbers(1000, 990, '-tokens')
      assert.deepEqual(await get([[keyIn('pro', 10)]], { status: 429 }), meters)
      const own = { 'X-RateLimit-Limit': '100', 'X-RateLimit-Remaining-Tokens': '5000' } // the same limit as Sluice's
      for (const application of [{ earlier: own }, { later: own }]) {
        assert.deepEqual(await get([[keyIn('pro', 10)]], { status: 429, ...application }), { ...meters, limit: '100', 'remaining-tokens': '5000' })
      }
    })

    await t.test(`${name}: a dry run leaves the old limiter's headers`, async () => {
      const own = { 'X-RateLimit-Limit': '3', 'X-RateLimit-Remaining': '3' } // the same limit as Sluice's
      for (const application of [{ earlier: own }, { later: own }]) {
        assert.deepEqual(await get([[keyIn('trial')]], application), { limit: '3', remaining: '3' })
      }
      assert.deepEqual(await get([[keyIn('trial')]]), numbers(3, 2))
      assert.deepEqual(await get([[keyIn('trial')], [keyIn('pro')]], { later: own }), numbers(3, 3))
    })

    await t.test(`${name}: a denied run is not the application's 429`, async () => {
      const { key, tier } = keyIn('jobs')
      const work = () => limiter.run(key, { tier }, () => limiter.run(key, { tier }, () => assert.fail('there is only one slot')))
      assert.deepEqual(await get([[keyIn('pro')]], { work }), numbers(100, 99))
    })
  }

  /** Returns the remaining tokens and their limit after model calls that reserve 200 each, and use these amounts. */
  const callModel = async ([first, ...also]: Key[], ...amounts: number[]) => {
    const app = express().get('/', async (_request, response) => {
      for (const tokens of amounts) {
        await limitUsage(limiter, response, { ...first!, also, body: requestOf(10, 190) }, () => ({ usage: { total_tokens: tokens } }))
      }
      response.end()
    })
    const headers = await shown(await listen(t, app))
    return `${headers['remaining-tokens']} of ${headers['limit-tokens']}`
  }

  await t.test('the remaining tokens include reported usage', async () => {
    assert.equal(await callModel([keyIn('pro')], 42), '958 of 1000')
    assert.equal(await callModel([keyIn('pro')], 42, 8), '950 of 1000')
    assert.equal(await callModel([keyIn('pro')], 5000), '0 of 1000')
    assert.equal(await callModel([keyIn('pro'), keyIn('small'), keyIn('trial')], 42), '558 of 600')
    assert.equal(await callModel([keyIn('pro'), keyIn('small', 5)], 42), '595 of 600')
  })

  await t.test('a would-be denial corrects only enforced limits', async () => {
    const trial = keyIn('trial')
    for (const left of [290, 280, 270, 270]) assert.equal(await callModel([trial], 10), `${left} of 300`)
    assert.equal(await callModel([trial, keyIn('pro')], 10), '990 of 1000')
  })
})
