// The method usage: against scripted gRPC servers, in virtual time, with the fake, and against real nodes.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { Server, ServerCredentials, status, type handleUnaryCall, type MethodDefinition, type StatusObject } from '@grpc/grpc-js'
import { FakeSluice, Sluice, Undecided, type Organization } from '@overten/sluice'
import { Cluster, connect, freePort } from './nodes.ts'
import { Clock, load } from './virtual.ts'

type Sent = { id: string; tier: string; quota: Record<string, number> }[]
type Reaction = (organizations: Sent) => { results: object[] } | Partial<StatusObject>

/** Reports each organization's ID as its name, and rejects the tier gold. */
const echo: Reaction = organizations => ({
  results: organizations.map(({ id, tier }, i) =>
    tier === 'gold' ? { error: { code: 3, message: `/organizations/${i}/tier: is unknown` } } : { usage: { name: id, exactness: 'EXACTNESS_EXACT' } },
  ),
})
const wrongPort: Reaction = () => ({ code: status.UNIMPLEMENTED, details: 'unknown service sluice.v1.UsageService' })
const unavailable: Reaction = () => ({ code: status.UNAVAILABLE, details: 'the node is busy' })
const cutOff: Reaction = organizations => ({ results: organizations.map(() => ({ error: { code: 14, message: 'no holder' } })) })

/** Starts three servers, and a client that fails open. Each request gets the next of `reactions`, and then `echo`. */
async function scripted(t: TestContext, reactions: Reaction[] = [], more: string[] = []) {
  const requests: { node: number; organizations: Sent }[] = []
  const method = load<{ methodOf(name: string): MethodDefinition<object, object> }>('wire').methodOf('Usage')
  const serve = (node: number) => {
    const usage: handleUnaryCall<{ organizations: Sent }, object> = ({ request: { organizations } }, respond) => {
      requests.push({ node, organizations })
      const response = (reactions.shift() ?? echo)(organizations)
      if ('results' in response) respond(null, response)
      else respond(response)
    }
    const server = new Server()
    server.addService({ usage: method }, { usage })
    t.after(() => server.forceShutdown())
    return new Promise<string>(resolve => server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, port) => resolve(`127.0.0.1:${port}`)))
  }
  const addresses = await Promise.all([0, 1, 2].map(serve))
  const limiter = new Sluice([...addresses, ...more].join(','), { fail: 'open', timeoutMs: 1 })
  t.after(() => limiter.close())
  return { limiter, requests }
}

const ids = (length: number) => Array.from({ length }, (_, i) => i)

test('usage takes what a lookup endpoint returns', async t => {
  const { limiter, requests } = await scripted(t)
  const row = { id: 17, tier: 'pro', limits: null, renews_on: '07', status: null, name: '😀'.repeat(5000), created: new Date() }
  const results = await limiter.usage([row, { id: 2n ** 60n, renewsOn: 7, limits: '=1/1m', quota: { requests: '150000', tokens: null, a: 2 ** 40, b: 0 }, status: 'suspended' }, 0])
  const blank = { tier: '', limits: '', renewsOn: 0, quota: {}, status: '', name: '' }
  assert.deepEqual(requests[0]!.organizations, [
    { ...blank, id: '17', tier: 'pro', renewsOn: 7, name: '😀'.repeat(200) },
    { ...blank, id: '1152921504606846976', limits: '=1/1m', renewsOn: 7, quota: { requests: 150000, a: 1e9, b: 1 }, status: 'suspended' },
    { ...blank, id: '0' },
  ])
  assert.deepEqual(results.map(r => r.id), ['17', '1152921504606846976', '0'])
  await assert.rejects(limiter.usage('org_17' as never), { grpc: 'INVALID_ARGUMENT' })
})

test('a quota can cover every meter of a tier', async t => {
  const { limiter, requests } = await scripted(t)
  const quota = { requests: 1, ...Object.fromEntries(ids(64).map(i => [`m${i}`, 1])) }
  const [, tooMany] = await limiter.usage([{ id: 'a', quota }, { id: 'b', quota: { ...quota, more: 1 } }])
  assert.deepEqual(requests[0]!.organizations.map(organization => organization.quota), [quota])
  assert.match(tooMany!.error!.message, /has 66 limits, may have 65/)
})

test('usage converts every field, and tells 0 from absent', async t => {
  const end = new Date('2027-01-17T00:00:00Z')
  const plain = { tier: 'pro', renewsOn: 17, status: 'active', name: 'Acme', runsInUse: 1, runsLimit: 0, shadow: true }
  const windows = [{ perMs: 60_000 }, { calendar: 'CALENDAR_MONTH', limit: 5, used: 7, remaining: 0, resetUnix: end.getTime() / 1000 }]
  const meters = { tokens: { windows: [{ calendar: 'CALENDAR_MONTH', used: 9 }] } }
  const sent = { ...plain, source: 'PLAN_SOURCE_LOOKUP', exactness: 'EXACTNESS_DEGRADED', windows, meters }
  const { limiter } = await scripted(t, [() => ({ results: [{ usage: sent }, {}] })])
  const [result, empty] = await limiter.usage(['a', 'b'])
  const usage = result!.usage!
  const requests = { calendar: 'calendar_month', perMs: 0, limit: 5, used: 7, remaining: 0, resetAt: end }
  const tokens = { calendar: 'calendar_month', perMs: 0, used: 9 }
  assert.deepEqual({ ...usage }, { ...plain, source: 'lookup', exactness: 'degraded', windows: [{ perMs: 60_000, used: 0 }, requests], meters: { tokens: [tokens] } })
  assert.deepEqual([usage.month(), usage.month('tokens'), usage.month('constructor')], [requests, tokens, undefined])
  assert.ok(empty!.error instanceof Undecided)
})

test('a wrong organization fails alone', async t => {
  const { limiter } = await scripted(t)
  const wrong = {
    id: [undefined, null, true, 1.5, 2 ** 53, 'a'.repeat(201), '\ud800'],
    renews_on: [-1, 300, 7.5, 'seventh', true, NaN, new Date()],
    quota: [{ requests: -1 }, { requests: 'many' }, { '\ud800': 1 }, 5, new Map([['requests', 1]])],
    tier: [['pro'], () => 'pro'],
    limits: ['='.repeat(257)],
    status: [false],
    name: ['\ud800'],
  }
  for (const [field, values] of Object.entries(wrong)) {
    for (const value of values) {
      const [before, result, after] = await limiter.usage(['before', { id: 'a', [field]: value }, 'after'])
      assert.deepEqual([before!.usage?.name, result!.error?.grpc, after!.usage?.name], ['before', 'INVALID_ARGUMENT', 'after'], field)
      assert.ok(result!.error!.message.startsWith(`/organizations/1/${field}`), result!.error!.message)
    }
  }
})

test('usage splits long lists', async t => {
  const { limiter, requests } = await scripted(t)
  const results = await limiter.usage(ids(2500).map((id): Organization => ({ id, renews_on: id === 3 ? -1 : 1, tier: id === 2100 ? 'gold' : '' })))
  assert.deepEqual(requests.map(r => r.organizations.length), [999, 1000, 500])
  assert.deepEqual(results.map(r => r.id), ids(2500).map(String))
  assert.deepEqual(results.filter(r => r.usage?.name !== r.id).map(r => r.id), ['3', '2100'])
  assert.equal(results[2100]!.error!.message, '/organizations/2100/tier: is unknown')
})

for (const [name, reaction] of Object.entries({ wrongPort, unavailable, cutOff })) {
  test(`usage tries other nodes, and stays with the one that responds: ${name}`, async t => {
    const { limiter, requests } = await scripted(t, [reaction, reaction])
    assert.ok((await limiter.usage(ids(3000))).every(r => r.usage))
    const asked = requests.map(r => r.node)
    assert.deepEqual([...new Set(asked)].map(node => asked.filter(n => n === node).length), [1, 1, 3])
  })
}

test('usage never fails open', async t => {
  const reactions: Reaction[] = []
  const { limiter } = await scripted(t, reactions, [`127.0.0.1:${await freePort()}`])
  const cases: [Reaction[], object][] = [
    [[unavailable, unavailable, unavailable], { name: 'Undecided' }],
    [[wrongPort, wrongPort, wrongPort], { name: 'SluiceError', message: /wrong port/ }],
    [[wrongPort, unavailable, wrongPort], { name: 'Undecided' }],
    [[echo, () => ({ code: status.UNAUTHENTICATED })], { grpc: 'UNAUTHENTICATED' }],
    [ids(3).map(() => () => ({ results: [] })), { message: /incomplete/ }],
  ]
  for (const [script, error] of cases) {
    reactions.push(...script)
    await assert.rejects(limiter.usage(ids(1001)), error)
  }
  await limiter.close()
  await assert.rejects(limiter.usage(['a']), { grpc: 'CANCELLED' })
})

test('silent nodes share the timeout of usage, and nothing is held against them', async t => {
  const clock = new Clock(t)
  const timeouts: number[] = []
  let canceled = 0
  const send = (_method: string, _request: object, times: { timeoutMs: number }) => {
    timeouts.push(times.timeoutMs)
    return () => canceled++
  }
  const silent = ids(3).map(() => Object.freeze({ isConnected: true, send })) // any call that changes its health would throw
  const { requestUsage } = load<{ requestUsage: (nodes: object, call: object) => Promise<{ failure: { grpc: string } }> }>('usagereader')
  const result = requestUsage({ ranked: () => silent }, { organizations: [], timeoutMs: 400 })
  await clock.run(400)
  assert.equal((await result).failure.grpc, 'DEADLINE_EXCEEDED')
  assert.deepEqual([timeouts, canceled], [[200, 100, 100], 3])
})

test('the fake reports what it counted', async () => {
  const limiter = new FakeSluice({ limit: 1000, meters: { tokens: 50 }, fail: 'open' })
  await limiter.check('org_17', { cost: 800, meters: { tokens: 50 } })
  const usage = (await limiter.usage(['org_17']))[0]!.usage!
  assert.deepEqual([usage.month()?.used, usage.month()?.limit, usage.month('tokens')?.remaining], [800, 1000, 0])
  assert.equal(usage.month()?.resetAt?.getUTCDate(), 1)
  limiter.down = true
  await assert.rejects(limiter.usage(['org_17']), Undecided)
})

const policy = `
default_tier: pro
tiers:
  pro:
    windows: [{limit: 60, per: 1h}, {limit: 1000, per: calendar_month}]
    concurrent: 2
    meters: {tokens: [{limit: 9000, per: calendar_month}]}
organizations:
  org_17: {tier: pro, renews_on: 17}
`

test('usage of real nodes', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'sluice-usage-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const tokenFile = join(folder, 'token')
  writeFileSync(tokenFile, 'the-token-of-this-test\n')
  const cluster = await Cluster.start(t, 3, ['--grpc-token-file', tokenFile], policy)
  const limiter = await connect(t, cluster.target, { tokenFile, timeoutMs: 10_000 })
  const described = { id: 18, tier: 'pro', renews_on: '07', quota: { requests: 5000 }, status: null }
  const read = () => limiter.usage([...ids(1000), 'org_17', described, 'unknown', { id: 'a', tier: 'gold' }])
  const results = await limiter.run('org_17', { tier: '@organization', cost: 7, meters: { tokens: 2000 } }, read)
  const [listed, given, unknown] = results.slice(1000).map(r => r.usage!)
  assert.deepEqual([listed!.source, listed!.runsInUse, listed!.runsLimit, listed!.month('tokens')?.used], ['policy', 1, 2, 2000])
  assert.deepEqual([listed!.month()?.used, listed!.month()?.remaining, listed!.month()?.resetAt?.getUTCDate()], [7, 993, 17])
  assert.deepEqual([given!.source, given!.month()?.limit, given!.month()?.resetAt?.getUTCDate()], ['request', 5000, 7])
  assert.deepEqual([unknown!.tier, unknown!.month()?.used, unknown!.month()?.limit, unknown!.runsLimit], ['', 0, undefined, undefined])
  assert.match(results[1003]!.error!.message, /^\/organizations\/1003\b/)
})
