// The cases that all clients of Sluice share, by HTTP: the answers of a node are fixed, all else is real.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'
import fastify from 'fastify'
import { bearer, FakeSluice, limitErrors, LimitReached, limitUsage, rateLimit, type Decision, type Refusal } from '@overten/sluice'
import * as plugin from '@overten/sluice/fastify'
import { requestOf, responseTo } from './models.ts'
import { load, Rig } from './virtual.ts'

interface Response {
  status: number
  headers?: Record<string, string | null>
  body?: object
}
interface Case extends Response {
  name: string
  decision?: object
  grant?: object
}
interface Step extends Response {
  after_ms?: number
  keys: number
  cost?: number
  meters?: Record<string, number>
  run?: boolean
  response?: object
}
const cases = JSON.parse(readFileSync(process.env.SLUICE_CASES ?? 'cases.json', 'utf8')) as {
  now: number
  decisions: Case[]
  several: (Step & { name: string })[]
  outages: { name: string; steps: Step[] }[]
  errors: { grpc: string; info?: string; open: Response; closed: Response }[]
  keys: { name: string; headers: Record<string, string>; prefixes: string[]; key: string }[]
  ietf: { name: string; decision: object; headers: Record<string, string> }[]
}

/** Returns a message as the client reads it from a node. */
function messageOf(json: object): object {
  const camel = (name: string) => name.replace(/_(.)/g, (_, c: string) => c.toUpperCase())
  const value = (v: unknown): unknown => (Array.isArray(v) ? v.map(value) : typeof v === 'object' && v ? messageOf(v) : v)
  return Object.fromEntries(Object.entries(json).map(([name, v]) => [camel(name), value(v)]))
}

interface Codec {
  responseSerialize(message: object): Buffer
  responseDeserialize(bytes: Buffer): object
}

/** Returns a response as the client decodes it from a node's bytes. */
function decoded(method: string, json: object): object {
  const codec = load<{ methodOf(name: string): Codec }>('wire').methodOf(method)
  return codec.responseDeserialize(codec.responseSerialize(messageOf(json)))
}

/** Returns a limiter to whose calls the nodes answer this. */
function limiterThatGets(result: object, fail: 'open' | 'closed' = 'closed'): FakeSluice {
  return Object.assign(new FakeSluice({ fail, log: { info() {}, warn() {} } }), { ask: async () => result })
}

/** Serves with plain Node.js as Express would. Returns the address. */
async function serve(t: TestContext, handler: (request: IncomingMessage, response: ServerResponse) => void): Promise<string> {
  const server = createServer(handler).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await new Promise(resolve => server.once('listening', resolve))
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
}

async function expect(url: string, want: Response, name: string): Promise<void> {
  const got = await fetch(url)
  assert.equal(got.status, want.status || 200, name)
  for (const [header, value] of Object.entries(want.headers ?? {})) {
    const found = got.headers.get(header)
    if (value === '30..60') assert.ok(Number(found) >= 30 && Number(found) <= 60, `${name}: ${header} is ${found}`)
    else assert.equal(found, value, `${name}: ${header}`)
  }
  assert.match(got.headers.get('X-Request-Id') ?? '', /^[0-9a-f]{32}$/, name)
  if (want.body) assert.deepEqual(await got.json(), want.body, name)
}

/** Asks an API on plain Node.js and one on Fastify, both limited by the key `key`. */
async function expectOfAll(t: TestContext, limiter: FakeSluice, want: Response, name: string): Promise<void> {
  const limit = rateLimit(limiter, { key: () => 'key' })
  await expect(await serve(t, (req, res) => limit(req, res, () => res.end('ok'))), want, name)
  const app = fastify()
  t.after(() => app.close())
  app.register(plugin.rateLimit, { limiter, key: () => 'key' })
  app.get('/', () => 'ok')
  await expect(await app.listen({ port: 0, host: '127.0.0.1' }), want, `${name}, Fastify`)
}

/** Makes the request of a step in virtual time, and has the node respond if the step has a response. */
async function decide({ limiter, clock, pending }: Rig, { keys, cost, meters, run, response }: Step): Promise<Decision> {
  const options = { cost, meters, also: Array.from({ length: keys - 1 }, (_, i) => `other-${i}`) }
  const denialOf = (error: unknown) => (error instanceof LimitReached ? error.decision : assert.fail(String(error)))
  const decision = run ? limiter.acquire('key', options).then(lease => lease.decision!, denialOf) : limiter.check('key', options)
  await clock.run()
  if (response) for (const call of [...pending]) call.respond(decoded(call.method, response))
  await clock.run(response ? 0 : 50)
  return decision
}

// These run first, because fetch leaves timers behind that fail on the virtual clock.
for (const { name, steps } of [...cases.several.map(c => ({ name: c.name, steps: [c] })), ...cases.outages]) {
  test(name, async t => {
    const rig = new Rig(t)
    t.mock.method(Date, 'now', () => cases.now * 1000 + rig.clock.now)
    const contract = load<{ refusalOfDenial(denial: Decision): Refusal }>('contract')
    for (const [i, step] of steps.entries()) {
      rig.clock.stall(step.after_ms ?? 0)
      const decision = await decide(rig, step)
      const got = decision.allowed ? { status: 0, headers: decision.headers, body: undefined } : contract.refusalOfDenial(decision)
      assert.equal(got.status, step.status, `step ${i}`)
      for (const [header, value] of Object.entries(step.headers ?? {})) assert.equal(got.headers[header] ?? null, value, `step ${i}: ${header}`)
      if (step.body) assert.deepEqual(got.body, step.body)
    }
  })
}

test('a remembered denial spares a reservation whose minimum fits', async t => {
  const rig = new Rig(t)
  await decide(rig, cases.outages.find(c => c.name === 'a month denies all that needs more tokens than are left')!.steps[0]!)
  const passes = async (prompt: number) => {
    const call = limitUsage(rig.limiter, responseTo(), { key: 'key', body: requestOf(prompt, 500) }, () => true)
    const outcome = call.catch((error: unknown) => (error instanceof LimitReached ? false : assert.fail(String(error))))
    await rig.clock.run(2000)
    return outcome
  }
  assert.deepEqual([await passes(100), await passes(101)], [true, false])
})

test('decisions', async t => {
  t.mock.method(Date, 'now', () => cases.now * 1000)
  for (const c of cases.decisions.filter(c => c.decision)) {
    await expectOfAll(t, limiterThatGets({ answer: decoded('CheckAll', { decisions: [c.decision] }) }), c, c.name)
  }
})

test('denials of runs, which no handler catches', async t => {
  t.mock.method(Date, 'now', () => cases.now * 1000)
  for (const c of cases.decisions.filter(c => c.grant)) {
    const limiter = limiterThatGets({ answer: decoded('AcquireAll', { results: [c.grant] }) })
    const url = await serve(t, (request, response) => {
      response.setHeader('X-Request-Id', '0'.repeat(32)) // as rateLimit does
      limiter.run('key', () => assert.fail('it was denied')).catch(error => limitErrors(error, request, response, () => assert.fail(String(error))))
    })
    await expect(url, c, c.name)
  }
})

test('errors', async t => {
  for (const c of cases.errors) {
    for (const fail of ['open', 'closed'] as const) {
      const failure = { grpc: c.grpc, info: c.info ?? '', message: 'as a node says' }
      await expectOfAll(t, limiterThatGets({ failure }, fail), c[fail], `${c.grpc}, ${fail}`)
    }
  }
})

test('keys', () => {
  for (const c of cases.keys) {
    const headers = Object.fromEntries(Object.entries(c.headers).map(([name, value]) => [name.toLowerCase(), value]))
    assert.equal(bearer(...c.prefixes)({ headers }) ?? '', c.key, c.name)
  }
})

test('headers of the IETF', async t => {
  for (const c of cases.ietf) {
    const limit = rateLimit(limiterThatGets({ answer: { decisions: [messageOf({ exactness: 'EXACTNESS_EXACT', reason: 'REASON_RATE_LIMITED', ...c.decision })] } }), { key: () => 'key', ietf: true })
    const response = await fetch(await serve(t, (req, res) => limit(req, res, () => res.end('ok'))))
    for (const [header, value] of Object.entries(c.headers)) assert.equal(response.headers.get(header), value, c.name)
  }
})
