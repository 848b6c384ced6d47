// Which checks share a message, and where they go, with nodes that the test plays.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import * as grpc from '@grpc/grpc-js'
import { Undecided, type Sluice } from '@overten/sluice'
import { freePort, until } from './nodes.ts'
import { PlayedCluster } from './played.ts'
import { make } from './virtual.ts'

function checkAll(limiter: Sluice, keys: string[]): Promise<unknown[]> {
  return Promise.all(keys.map((key, i) => limiter.check(key, { requestId: `id-${i}` }).then(d => d.allowed, (error: unknown) => error)))
}

/** Returns the message in which a key was first sent. */
function messageOf(played: PlayedCluster, key: string | undefined): string[] | undefined {
  return played.nodes.flatMap(node => node.messages).filter(keys => keys.includes(key!)).sort((a, b) => b.length - a.length)[0]
}

test('the checks of one turn go to their leaders, and share messages', async t => {
  const played = await PlayedCluster.start(t)
  const limiter = await played.connect(t)
  const keys = [0, 1, 2].map(partition => played.keysOf(partition, 50))
  assert.deepEqual(new Set(await checkAll(limiter, keys.flat())), new Set([true]))
  played.nodes.forEach((node, i) => assert.ok(keys[i]!.every(key => node.keys.includes(key)) && node.messages.some(message => message.length > 1)))
  assert.equal(new Set(played.checks.map(check => check.idempotencyKey)).size, 150)
})

test('each check of a message has its own result and request ID', async t => {
  const played = await PlayedCluster.start(t)
  const limiter = await played.connect(t)
  const keys = ['key', 'invalid', 'undecided', 'new'].flatMap(prefix => played.keysOf(0, 1, prefix))
  assert.deepEqual((await checkAll(limiter, keys)).map(String), ['true', 'SluiceError: /tier: is unknown', 'true', 'true'])
  assert.deepEqual(played.checks.slice(0, 4).map(check => check.requestId), ['id-0', 'id-1', 'id-2', 'id-3'])
  assert.equal(new Set(played.checks.map(check => check.idempotencyKey)).size, 4)
  assert.deepEqual(played.nodes[0]!.calls, [keys[3]], 'only the new key gets a call of its own, at the node that looks it up')
})

test('all checks of a rejected message are rejected, although only the first have details', async t => {
  const played = await PlayedCluster.start(t)
  const limiter = await played.connect(t, [0], { log: { info() {}, warn() {} } })
  const errors = await checkAll(limiter, played.keysOf(0, 20, 'rejected'))
  assert.ok(errors.every(error => error instanceof Undecided && error.overloaded))
})

for (const isBehindLoadBalancer of [false, true]) {
  test(`a slow leader and a new key hold up no other check; behind a load balancer: ${isBehindLoadBalancer}`, async t => {
    const played = await PlayedCluster.start(t)
    if (isBehindLoadBalancer) for (const member of played.topology.nodes) member.address = `127.0.0.1:${await freePort()}`
    const limiter = await played.connect(t, isBehindLoadBalancer ? [0] : [0, 1, 2])
    const held = [...played.keysOf(1, 3), ...played.keysOf(0, 1, 'new')]
    held.forEach(key => played.held.add(key))
    const waiting = checkAll(limiter, held)
    assert.deepEqual(new Set(await checkAll(limiter, [...played.keysOf(0, 5), ...played.keysOf(2, 5)])), new Set([true]))
    played.release()
    assert.deepEqual(await waiting, [true, true, true, true])
  })
}

test('a key that may count for an organization is sent alone until its leader is known', async t => {
  const played = await PlayedCluster.start(t)
  const limiter = await played.connect(t)
  const [first, ...keys] = played.keysOf(0, 21)
  const members = keys.slice(0, 10)
  for (const key of [first!, ...members]) played.partitions.set(key, 2)
  await limiter.check(first!)
  await checkAll(limiter, keys)
  assert.deepEqual(keys.map(key => messageOf(played, key)), keys.map(key => [key]))
  played.forget()
  await checkAll(limiter, keys)
  assert.ok(members.every(key => played.nodes[2]!.keys.includes(key)))
  for (const i of [0, 2]) assert.ok(played.nodes[i]!.messages.some(message => message.length > 1))
})

for (const [refusal, streams] of [[grpc.status.UNIMPLEMENTED, 1], [grpc.status.UNAUTHENTICATED, 2]] as const) {
  test(`after a stream ends with ${grpc.status[refusal]}, its checks get calls of their own`, async t => {
    const played = await PlayedCluster.start(t)
    const node = played.nodes[0]!
    node.refusal = refusal
    node.own = { nodes: [played.topology.nodes[0]], holders: [1] }
    const limiter = await played.connect(t, [])
    for (const key of ['one', 'two']) assert.ok((await limiter.check(key)).allowed)
    assert.deepEqual([node.calls, node.streams.length], [['one', 'two'], streams])
  })
}

test('a watch whose token was removed is reopened at once, and one that is rejected is not', () => {
  const streams: EventEmitter[] = []
  let ends = 0
  const subject = { path: '/watch', metadata: () => new grpc.Metadata(), onMessage() {}, onEnd: () => ends++ }
  const watch = make<{ start(client: object): void; stop(): void }>('watch', 'Watch', subject)
  watch.start({ makeServerStreamRequest: () => streams[streams.push(new EventEmitter()) - 1] })
  streams[0]!.emit('data', {})
  streams[0]!.emit('status', { code: grpc.status.UNAUTHENTICATED })
  assert.deepEqual([streams.length, ends], [2, 0])
  streams[1]!.emit('status', { code: grpc.status.UNAUTHENTICATED })
  assert.deepEqual([streams.length, ends], [2, 1])
  watch.stop()
})

test('the checks of a stream that breaks are sent again, with the same idempotency keys', async t => {
  const played = await PlayedCluster.start(t)
  const limiter = await played.connect(t)
  const keys = played.keysOf(0, 2)
  keys.forEach(key => played.held.add(key))
  const checks = checkAll(limiter, keys)
  await until('the checks have arrived', () => played.checks.length >= 2)
  played.held.clear()
  played.nodes[0]!.streams.at(-1)!.emit('error', { code: grpc.status.UNAVAILABLE })
  assert.deepEqual(await checks, [true, true])
  assert.equal(new Set(played.checks.map(check => check.idempotencyKey)).size, 2)
})

test('a stream is replaced after a message that nobody waits for any more', async t => {
  const played = await PlayedCluster.start(t)
  const limiter = await played.connect(t)
  const [key] = played.keysOf(0, 1)
  played.held.add(key!)
  const check = limiter.check(key!)
  await until('the check has arrived', () => played.checks.length > 0)
  played.held.clear() // so that the second try is answered
  await check
  await until('the stream is canceled', () => played.nodes[0]!.streams.at(-1)!.cancelled)
})

for (const own of [{ routingKey: Buffer.from('another cluster!') }, { answeredBy: 'node-1' }]) {
  test(`a member whose address leads elsewhere gets no calls: ${Object.keys(own).join()}`, async t => {
    const played = await PlayedCluster.start(t)
    played.nodes[2]!.own = own
    const limiter = await played.connect(t, [0, 1])
    await until('all nodes are watched', () => played.events.listenerCount('change') === 3)
    for (const key of played.keysOf(2, 20)) await limiter.check(key)
    assert.deepEqual(played.nodes[2]!.keys, [])
  })
}

test('a node that is cut off is outvoted, and one that is set aside gets no calls', async t => {
  const played = await PlayedCluster.start(t)
  const limiter = await played.connect(t)
  played.nodes[0]!.own = { viewId: 2, nodes: [played.topology.nodes[0]], holders: [1, 1, 1] }
  played.topology.nodes[1]!.setAside = true
  played.events.emit('change')
  await until('calls avoid the node', async () => {
    played.forget()
    await checkAll(limiter, played.keysOf(1, 5))
    return played.nodes[1]!.keys.length === 0
  })
  const keys = played.keysOf(2, 5)
  await checkAll(limiter, keys)
  assert.ok(keys.every(key => played.nodes[2]!.keys.includes(key)))
})

test('closing lets a check in flight get its decision', async t => {
  const played = await PlayedCluster.start(t)
  const limiter = await played.connect(t, [0], { fail: 'open' })
  const [decision] = await Promise.all([limiter.check(played.keysOf(0, 1, 'new')[0]!), limiter.close()])
  assert.deepEqual([decision.decided, decision.allowed], [true, true])
})

test('no stream carries as much as a proxy allows by default', async t => {
  const played = await PlayedCluster.start(t)
  const limiter = await played.connect(t, [0])
  const keys = played.keysOf(0, 100, 'k'.repeat(250))
  for (let round = 0; round < 40; round++) await checkAll(limiter, keys)
  assert.ok(played.nodes[0]!.streams.length >= 3)
})
