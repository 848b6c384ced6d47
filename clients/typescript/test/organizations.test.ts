// Keys of looked-up organizations on real nodes: with limits of their own, and with only the organization's.
import assert from 'node:assert/strict'
import { createHash, randomUUID } from 'node:crypto'
import { test, type TestContext } from 'node:test'
import * as grpc from '@grpc/grpc-js'
import express from 'express'
import { LimitReached, Undecided, type Key, type Sluice } from '@overten/sluice'
import { Cluster, connect, listen, until } from './nodes.ts'

const policyOf = (url: string) => `
default_tier: own
tiers:
  own: {windows: [{limit: 1000, per: 1h}], concurrent: 5, meters: {tokens: [{limit: 90000, per: 1h}]}}
  company: {windows: [{limit: 100, per: 1h}], concurrent: 1, meters: {tokens: [{limit: 10000, per: 30d}]}}
key_lookup: {url: "${url}/keys", prefixes: [sk_]}
`
const unused = [100, 10_000]
const forms = ['own limits', 'own limits, and named', 'organization only', 'organization only, and named'] as const

/** By the hash of the key. */
const entries: Record<string, object> = {}

class Customer {
  readonly key = `sk_${randomUUID()}`
  readonly organization: Key = { key: `org-${randomUUID()}`, tier: '@organization' }
  readonly options
  private readonly limiter: Sluice

  constructor(limiter: Sluice, form: (typeof forms)[number]) {
    this.limiter = limiter
    const organization = { id: this.organization.key, tier: 'company' }
    entries[createHash('sha256').update(this.key).digest('hex')] = { ...(form.startsWith('own limits') && { tier: 'own' }), organization }
    this.options = { cost: 7, meters: { tokens: 2000 }, ttlMs: 600_000, also: form.endsWith('named') ? [this.organization] : [] }
  }

  /** Returns the organization's requests and tokens. */
  async left(): Promise<number[]> {
    const { each } = await this.limiter.check(this.key, { cost: 0, meters: { tokens: 0 }, also: [this.organization] })
    return [each[1]!.remaining, each[1]!.meters.tokens!.remaining]
  }

  hasSlot(): Promise<boolean> {
    return this.limiter.run(this.key, { cost: 0, also: [this.organization] }, () => true).catch((error: unknown) => {
      assert.ok(error instanceof LimitReached, String(error))
      assert.match(error.message, /The organization of this API key has as many concurrent runs/)
      return false
    })
  }

  async expectRefund(left: number[]): Promise<void> {
    await until('the tokens are back', async () => (await this.left())[1] === left[1])
    assert.deepEqual(await this.left(), left)
    await until('the slot is free', () => this.hasSlot())
  }
}

/**
 * Passes calls on to a node. It calls `onAcquired` before it responds to an acquisition, and drops the response if that returns false.
 * While `losses` has items, each of them replaces the response to one check.
 */
async function startProxy(t: TestContext, address: string, losses: ('silence' | 'error')[] = []): Promise<{ target: string; onAcquired: () => boolean }> {
  const node = new grpc.Client(address, grpc.credentials.createInsecure())
  const server = new grpc.Server()
  const same = (bytes: Buffer) => bytes
  for (const method of ['Check', 'CheckAll', 'CheckBatch', 'Acquire', 'AcquireAll', 'Renew', 'Release']) {
    const path = `/sluice.v1.RateLimiterService/${method}`
    const forward: grpc.handleUnaryCall<Buffer, Buffer> = ({ request }, respond) =>
      void node.makeUnaryRequest(path, same, same, request, (error, response) => {
        const loss = method.startsWith('Check') && losses.pop()
        if (loss === 'error') respond({ code: grpc.status.UNAVAILABLE })
        if (loss) return
        if (!method.startsWith('Acquire') || proxy.onAcquired()) respond(error, response)
      })
    server.register(path, forward, same, same, 'unary')
  }
  t.after(() => (server.forceShutdown(), node.close()))
  const port = await new Promise<number>(resolve => server.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (_, port) => resolve(port)))
  const proxy = { target: `127.0.0.1:${port}`, onAcquired: (): boolean => true }
  return proxy
}

test('organizations', async t => {
  const application = express().post('/keys', express.json(), (request, response) => {
    response.json({ keys: Object.fromEntries((request.body as { sha256: string[] }).sha256.map(hash => [hash, entries[hash]])) })
  })
  const cluster = await Cluster.start(t, 3, [], policyOf(await listen(t, application)))
  const warnings: string[] = []
  const limiter = await connect(t, cluster.target, { log: { info() {}, warn: message => void warnings.push(message) } })
  const proxy = await startProxy(t, `${cluster.hosts[0]}:7070`)

  await t.test('a check whose response is lost counts once, even for the last unit', async t => {
    const losses: ('silence' | 'error')[] = []
    const proxies = await Promise.all(cluster.hosts.map(host => startProxy(t, `${host}:7070`, losses)))
    const retrying = await connect(t, proxies.map(p => p.target).join(), { timeoutMs: 10_000 })
    const customers = forms.map(form => new Customer(limiter, form)).map(({ key, options }) => ({ key, also: options.also }))
    for (const { key, ...options } of [{ key: 'no organization', tier: 'company' }, ...customers]) {
      await limiter.require(key, { ...options, cost: 98 })
      for (const [loss, left] of [['error', 1], ['silence', 0]] as const) {
        losses.push(loss)
        assert.equal((await retrying.require(key, options)).remaining, left)
        assert.equal(losses.length, 0)
      }
      assert.equal((await retrying.check(key, options)).allowed, false)
    }
  })

  for (const form of forms) {
    const story = (name: string, play: (customer: Customer, t: TestContext) => Promise<void>) =>
      t.test(`${form}: ${name}`, async t => {
        const customer = new Customer(limiter, form)
        await until('the key is looked up', async () => (await limiter.check(customer.key, { cost: 0 })).allowed)
        warnings.length = 0
        await play(customer, t)
        assert.deepEqual(warnings, [])
      })

    await story('the organization is charged and settled once', async customer => {
      const { key, options } = customer
      await limiter.require(key, { ...options, cost: 2, meters: { tokens: 100 } })
      assert.deepEqual(await customer.left(), [98, 9900])
      await limiter.run(key, options, async (_, lease) => {
        assert.deepEqual([await customer.left(), await customer.hasSlot()], [[91, 7900], false])
        Object.assign(lease, { cost: 3, meters: { tokens: 500 } })
      })
      assert.deepEqual([await customer.left(), await customer.hasSlot()], [[95, 9400], true])
      const denial = await limiter.check(key, { ...options, meters: { tokens: 9500 } })
      assert.deepEqual([denial.subject, denial.deniedBy], ['organization', 'tokens'])
    })

    await story('a worker settles the organization by one ID', async customer => {
      const lease = await limiter.acquire(customer.key, customer.options)
      const detached = await lease.detach()
      assert.doesNotMatch(detached, /,/)
      assert.equal(lease.pairedLeaseId, customer.options.also.length > 0 ? detached : '')
      assert.equal(await customer.hasSlot(), false)
      await limiter.attach(detached, (_, attached) => Object.assign(attached, { cost: 20, meters: { tokens: 9000 } }))
      assert.deepEqual([await customer.left(), await customer.hasSlot()], [[80, 1000], true])
    })

    for (const [fail, isAborted, isLost] of [['closed', false, true], ['open', false, true], ['open', true, true], ['open', true, false]] as const) {
      const runs = fail === 'open' && !isAborted
      const what = [isAborted && 'aborted', isLost && 'lost'].filter(Boolean).join(' and ')
      await story(`a run that is ${what} with fail ${fail} ${runs ? 'keeps its cost' : 'costs nothing'}`, async (customer, t) => {
        const client = await connect(t, proxy.target, { fail })
        const controller = new AbortController()
        proxy.onAcquired = () => {
          if (isAborted) controller.abort()
          return !isLost
        }
        const call = client.run(customer.key, { ...customer.options, signal: controller.signal }, () => {})
        await (runs ? call : assert.rejects(call, isAborted ? { name: 'AbortError' } : Undecided))
        proxy.onAcquired = () => true
        await customer.expectRefund(runs ? [93, 10_000] : unused)
      })
    }
  }
})
