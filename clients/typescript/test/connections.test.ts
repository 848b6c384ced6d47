import assert from 'node:assert/strict'
import { execFile, execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { connect as dial, createServer, type AddressInfo, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { FakeSluice, LimitReached, Sluice, SluiceError, Undecided, type SluiceOptions } from '@overten/sluice'
import { Cluster, connect, until } from './nodes.ts'
import { make } from './virtual.ts'

test('certificates and tokens come from files', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'sluice-tls-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const file = (name: string) => join(folder, name)
  const names = ['-subj', '/CN=node', '-addext', 'subjectAltName=DNS:nodes.example']
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', file('key.pem')]
  execFileSync('openssl', ['req', '-x509', '-days', '2', ...names, ...key, '-out', file('cert.pem')], { stdio: 'ignore' })
  const token = 'f'.repeat(32)
  writeFileSync(file('tokens'), `# of this test\n"${token}"\n`)
  writeFileSync(file('wrong'), 'e'.repeat(32))

  const flags = ['--tls-cert', file('cert.pem'), '--tls-key', file('key.pem'), '--grpc-token-file', file('tokens')]
  const { target } = await Cluster.start(t, 1, flags)
  const tls = { ca: file('cert.pem'), name: 'nodes.example' }
  const ask = async (options: SluiceOptions, port = '7070') => {
    const limiter = new Sluice(target.replace(/7070$/, port), { log: { info() {}, warn() {} }, timeoutMs: 2000, ...options })
    t.after(() => limiter.close())
    return limiter.check('key')
  }
  assert.ok((await ask({ tls, tokenFile: file('tokens') })).allowed)
  await assert.rejects(ask({ tls, tokenFile: file('wrong'), fail: 'open' }), { grpc: 'UNAUTHENTICATED' })
  await assert.rejects(ask({ tls: { ca: file('cert.pem') }, tokenFile: file('tokens') }), /altnames.*set that name in tls.name/s)
  await assert.rejects(ask({ tls: {} }), /set tls.ca to the CA/)
  await assert.rejects(ask({}), /it may require TLS/)
  await assert.rejects(ask({ tls }, '7080'), /speaks HTTP and not gRPC.*7070/)
  assert.throws(() => new Sluice(target, { tls: { ca: file('none') } }), /tls.ca: ENOENT/)
  writeFileSync(file('utf16'), token, 'utf16le')
  assert.throws(() => new Sluice(target, { tokenFile: file('utf16') }), /tokenFile: .* not printable ASCII/)
})

test('without tls.ca, the client trusts the same CAs as the application', async t => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'sluice-ca-'))
  const [cert, key] = [join(folder.path, 'cert.pem'), join(folder.path, 'key.pem')]
  const subject = ['-subj', '/CN=node', '-addext', 'subjectAltName=DNS:nodes.example']
  execFileSync('openssl', ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', cert, ...subject], { stdio: 'ignore' })
  const { target } = await Cluster.start(t, 1, ['--tls-cert', cert, '--tls-key', key])
  const check = async (flags: string[], env: Record<string, string>, setup = '') => {
    const program = `${setup}
      const { Sluice } = require('@overten/sluice')
      new Sluice('${target}', { tls: { name: 'nodes.example' }, timeoutMs: 2000 }).check('key').then(d => d.allowed, String).then(console.log)`
    return (await promisify(execFile)(process.execPath, [...flags, '--eval', program], { env })).stdout
  }
  const [trusted, untrusted] = [/^true$/m, /set tls.ca to the CA/]
  const system = { SSL_CERT_FILE: cert }
  const trustOnly = (list: string) => `require('node:tls').setDefaultCACertificates(${list})`

  assert.match(await check([], system), untrusted)
  assert.match(await check(['--use-system-ca'], system), trusted)
  assert.match(await check([], { ...system, NODE_OPTIONS: '--use-system-ca' }), trusted)
  assert.match(await check(['--use-openssl-ca'], system), trusted)
  assert.match(await check([], { NODE_EXTRA_CA_CERTS: cert }), trusted)
  assert.match(await check([], {}, trustOnly(JSON.stringify([readFileSync(cert, 'utf8')]))), trusted)
  assert.match(await check([], { NODE_EXTRA_CA_CERTS: cert }, trustOnly("require('node:tls').rootCertificates")), untrusted)
})

test('a wrong port is called so, and the right one is named', async t => {
  const { hosts } = await Cluster.start(t, 1)
  const ask = async (port: number, problem: RegExp, options: SluiceOptions = {}) => {
    const limiter = new Sluice(`${hosts[0]}:${port}`, { log: { info() {}, warn() {} }, timeoutMs: 2000, ...options })
    t.after(() => limiter.close())
    await assert.rejects(limiter.ready(2000), problem)
    await assert.rejects(limiter.require('key'), problem)
  }
  await Promise.all([
    ask(7080, /speaks HTTP and not gRPC.*7070 by default/),
    ask(7071, /wrong port.*7070 by default/),
    ask(7090, /wrong port.*7070 by default/),
    ask(7946, /may be the wrong port.*7070 by default/),
    ask(7070, /speaks plain text: leave out the option tls/, { tls: {} }),
  ])
})

const oneRun = '=10/1m;1'

/** Starts a node, and has a limiter ask for the only slot of `key` through a proxy that loses the answer. */
async function loseGrant(t: TestContext): Promise<{ limiter: Sluice; other: Sluice }> {
  const { hosts } = await Cluster.start(t, 1)
  const answers: Socket[] = []
  const proxy = createServer(socket => {
    const node = dial(7070, hosts[0])
    node.pipe(socket).pipe(node)
    node.on('error', () => {}) // it has ended
    node.on('close', () => socket.destroy())
    socket.on('error', () => node.destroy()) // a client that closes with unread data resets the connection
    answers.push(node)
  }).listen(0, '127.0.0.1')
  t.after(() => proxy.close())
  await until('the proxy listens', () => proxy.listening)
  const other = await connect(t, `${hosts[0]}:7070`)
  const limiter = await connect(t, `127.0.0.1:${(proxy.address() as AddressInfo).port}`)
  answers.forEach(a => a.unpipe())
  await assert.rejects(limiter.acquire('key', { tier: oneRun, runId: 'lost', ttlMs: 600_000 }), Undecided)
  await assert.rejects(other.acquire('key', { tier: oneRun }), LimitReached, 'the node has not granted it')
  answers.forEach(a => a.destroy())
  return { limiter, other }
}

test('a slot whose grant was lost on the way is freed', async t => {
  const { other } = await loseGrant(t)
  const another = () => other.run('key', { tier: oneRun }, () => true)
  await until('the slot is free', () => another().catch((error: Error) => (error instanceof LimitReached ? false : Promise.reject(error))))
})

test('a run whose grant was lost on the way gets its slot when it asks again', async t => {
  const { limiter, other } = await loseGrant(t)
  await limiter.ready()
  const lease = await limiter.acquire('key', { tier: oneRun, runId: 'lost' })
  await assert.rejects(other.acquire('key', { tier: oneRun }), LimitReached)
  await lease.release()
  await other.run('key', { tier: oneRun }, () => {})
})

test('a call that follows lost ones has one deadline, and continues that of each key', async t => {
  const require = createRequire(import.meta.url)
  type Leases = Record<'ask' | 'acquire', (runs: object[], options: object) => Promise<object>> & { adopt(run: object): void }
  const { Leases } = require(join(dirname(require.resolve('@overten/sluice')), 'leases.js')) as { Leases: new () => Leases }
  const leases = new Leases()
  const ask = t.mock.method(leases, 'ask', async () => ({ answer: { granted: false, results: [] } }))
  const [key, organization] = [{ key: 'acme', tier: '', runId: 'one' }, { key: 'acme', tier: '@organization', runId: 'one' }]
  for (const [i, run] of [key, organization].entries()) leases.adopt({ ...run, attempt: String(i), ttlMs: 1000 })
  const options = { deadline: { leftMs: () => 1000 } }
  await leases.acquire([key, organization], options)
  assert.deepEqual(ask.mock.calls[0]!.arguments, [[{ ...key, attempt: '0' }, { ...organization, attempt: '1' }], options])
})

test('a call that follows a lost one and has no time left causes no warning of Node.js', async t => {
  const leases = make<{ ask(): Promise<object>; adopt(run: object): void; acquire(runs: object[], options: object): Promise<object> }>('leases', 'Leases')
  t.mock.method(leases, 'ask', async () => ({ answer: { granted: false, results: [] } }))
  const warn = t.mock.method(process, 'emitWarning', () => {})
  const run = { key: 'acme', tier: '', runId: 'one' }
  leases.adopt({ ...run, attempt: '0', ttlMs: 1000 })
  await leases.acquire([run], { deadline: { leftMs: () => -0.5 } })
  assert.deepEqual(warn.mock.calls.map(call => call.arguments), [])
})

test('a run that its caller has canceled leaves no slot', async t => {
  const limiter = await connect(t, (await Cluster.start(t, 1)).target)
  const early = new AbortController()
  const asking = limiter.run('key', { tier: oneRun, signal: early.signal }, () => assert.fail('it was canceled'))
  early.abort(new Error('canceled'))
  await assert.rejects(asking, /canceled/)
  const late = new AbortController()
  await limiter.run('key', { tier: oneRun, signal: late.signal }, signal => {
    late.abort()
    assert.ok(signal.aborted)
  })
  await limiter.run('key', { tier: oneRun }, () => {})
})

test('a worker in another process goes on with a run', async t => {
  const { target } = await Cluster.start(t, 1)
  const [api, worker] = [await connect(t, target), await connect(t, target)]
  const id = await api.run('key', { tier: oneRun }, (_signal, lease) => lease.detach())
  await worker.attach(id, { ttlMs: 600_000 }, async signal => {
    await assert.rejects(api.acquire('key', { tier: oneRun }), LimitReached)
    assert.equal(signal.aborted, false)
  })
  await api.run('key', { tier: oneRun }, () => {})
  await assert.rejects(worker.attach(id, () => assert.fail('its slot may belong to another run')), /was released or has expired/)
})

test('several keys, and a cost that is known at the end', async t => {
  const limiter = await connect(t, (await Cluster.start(t)).target, {}, ['a', 'org'])
  const also = [{ key: 'org', tier: '=100/1m' }]
  await limiter.reserve('a', 8, { also }, (_signal, lease) => (lease.cost = 3))
  const decision = await limiter.check('a', { also })
  assert.deepEqual(decision.each.map(d => d.remaining), [6, 96])
  assert.equal(decision.remaining, 6)
  await assert.rejects(limiter.reserve('a', 7, { also }, () => {}), LimitReached)
  assert.equal((await limiter.check('org', { tier: '=100/1m', cost: 0 })).remaining, 96, 'the denied request took nothing')
})

test('wrong targets and options are named at once', async () => {
  for (const [target, options, problem] of [
    ['http://127.0.0.1:7070', {}, /target: "http:.*is not host:port/],
    ['me:secret@node:7070', {}, /^(?!.*secret)/],
    ['node', {}, /target/],
    [undefined as unknown as string, {}, /target: is undefined: write host:port/],
    ['node:7070', { timeoutMs: 0.05 }, /timeoutMs: is 0.05/],
    ['node:7070', { fail: 'maybe' as 'open' }, /fail: is maybe/],
  ] as const) {
    assert.throws(() => new Sluice(target, options), (error: Error) => error instanceof SluiceError && problem.test(error.message))
  }
  const limiter = new FakeSluice({ limit: 1 })
  await assert.rejects(limiter.run('key', undefined as unknown as () => void), /work: is no function/)
  await assert.rejects(limiter.reserve('other', 1, (_signal, lease) => (lease.cost = NaN)), /cost: is NaN/)
  await assert.rejects(limiter.attach(undefined as unknown as string, () => {}), /leaseId: is undefined, must be a string/)
  await assert.rejects(limiter.check('key', { cost: '1' as unknown as number }), /cost: is of type string, must be a whole number/)
  await limiter.check('acme', { also: [{ key: 'acme', tier: '@organization' }], cost: 0 }) // an organization may have a key's name
  assert.equal(await limiter.run('key', () => 'the slot and the unit are free'), 'the slot and the unit are free')
})

test('keys that refuse together tell the longest wait, in any order', async t => {
  const limiter = await connect(t, (await Cluster.start(t, 1)).target)
  const [minute, hour] = [{ key: 'minute', tier: '=1/1m;5' }, { key: 'hour', tier: '=1/1h;5' }]
  await limiter.require(minute.key, { tier: minute.tier, also: [hour] })
  const waitsForTheHour = (error: Error) => error instanceof LimitReached && Number(error.headers['Retry-After']) > 60
  for (const [{ key, tier }, second] of [[minute, hour], [hour, minute]] as const) {
    await assert.rejects(limiter.require(key, { tier, also: [second] }), waitsForTheHour)
    await assert.rejects(limiter.acquire(key, { tier, also: [second] }), waitsForTheHour)
    await assert.rejects(limiter.reserve(key, 1, { tier, also: [second] }, () => {}), waitsForTheHour)
  }
})

test('a denial tells what is left after the requests of other clients', async t => {
  const { target } = await Cluster.start(t, 1)
  const [one, other] = [await connect(t, target), await connect(t, target)]
  await one.require('key', { cost: 7 })
  assert.equal((await one.check('key', { cost: 5 })).remaining, 3)
  await other.require('key')
  assert.equal((await one.check('key', { cost: 5 })).remaining, 2)
})

test('a further key with a cost of its own keeps it when the lease is settled', async t => {
  for (const limiter of [await connect(t, (await Cluster.start(t, 1)).target), new FakeSluice({ limit: 1000 })]) {
    const tier = '=1000/1m;5'
    const options = { tier, also: [{ key: 'requests', tier, cost: 1 }, { key: 'org', tier }] }
    const remaining = async () => (await limiter.require('tokens', { ...options, cost: 0, also: options.also.map(k => ({ ...k, cost: 0 })) })).each.map(d => d.remaining)
    await limiter.reserve('tokens', 200, options, (_signal, lease) => (lease.cost = 70))
    assert.deepEqual(await remaining(), [930, 999, 930])
    await limiter.run('tokens', options, (_signal, lease) => (lease.cost = 0))
    assert.deepEqual(await remaining(), [930, 998, 930])
    const detached = await limiter.reserve('tokens', 200, options, (_signal, lease) => lease.detach())
    await limiter.attach(detached, (_signal, lease) => (lease.cost = 30))
    assert.deepEqual(await remaining(), [900, 997, 900])
  }
})
