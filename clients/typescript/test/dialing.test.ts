// Which members the client connects to, and which certificates it accepts.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Sluice } from '@overten/sluice'
import { Cluster, until } from './nodes.ts'
import { PlayedCluster } from './played.ts'
import { make } from './virtual.ts'

interface Nodes {
  known: Map<string, { topology?: object }>
  dials: Map<string, { endsAt: number; pauseMs: number }>
  cluster: { members: Set<{ address: string }>; topology?: object }
  lookForMissing(): void
  close(): void
}

async function nodesOf(t: TestContext, target: string[], targetOnly = false): Promise<Nodes> {
  const nodes = make<Nodes>('nodes', 'Nodes', target, make('credentials', 'Credentials'), targetOnly)
  t.after(() => nodes.close())
  await until('the client has a topology', () => nodes.cluster.topology !== undefined)
  return nodes
}

for (const [targetOnly, requiresTls, connections] of [[false, undefined, 3], [false, false, 3], [false, true, 1], [true, undefined, 1]] as const) {
  test(`with targetOnly ${targetOnly} and requires_tls ${requiresTls}, the client dials ${connections} of 3 nodes`, async t => {
    const played = await PlayedCluster.start(t)
    Object.assign(played.topology, { requiresTls })
    assert.equal((await nodesOf(t, [played.nodes[0]!.address], targetOnly)).known.size, connections)
  })
}

test('a node that the target lists by another address is that member', async t => {
  const played = await PlayedCluster.start(t)
  played.topology.nodes.forEach((member, i) => i > 0 && (member.address = `127.0.0.1:${i}`))
  const { cluster } = await nodesOf(t, played.nodes.map(node => node.address))
  await until('all three are members', () => cluster.members.size === 3)
})

test('a node of another cluster with the same key is no member, and is tried less and less often', async t => {
  const played = await PlayedCluster.start(t)
  const stranger = played.nodes[2]!
  stranger.own = { viewId: 2 }
  const nodes = await nodesOf(t, [played.nodes[0]!.address])
  await until('all have sent a topology', () => [...nodes.known.values()].filter(node => node.topology).length === 3)
  assert.deepEqual([...nodes.cluster.members].map(node => node.address), played.nodes.slice(0, 2).map(node => node.address))
  const pauses = Array.from({ length: 7 }, () => {
    nodes.dials.get(stranger.address)!.endsAt = performance.now()
    nodes.lookForMissing()
    assert.ok(!nodes.known.has(stranger.address))
    nodes.dials.get(stranger.address)!.endsAt = -Infinity
    nodes.lookForMissing()
    assert.ok(nodes.known.has(stranger.address))
    return nodes.dials.get(stranger.address)!.pauseMs / 1000
  })
  assert.ok(pauses.every((pause, i) => pause === Math.min(pauses[0]! * 4 ** i, 1800)), String(pauses))
})

test('another cluster with the same key does not take over the address of a member', async t => {
  const played = await PlayedCluster.start(t)
  const taken = played.nodes[2]!
  const { cluster, known } = await nodesOf(t, [played.nodes[0]!.address])
  const send = (own: object) => {
    taken.own = own
    played.events.emit('change')
  }
  await until('all three are members', () => cluster.members.size === 3)
  send({ nodes: [] }) // which is invalid, and counts as a lost subscription
  await until('the member is lost', () => cluster.members.size === 2)
  send({ viewId: 2 })
  await until('the stranger has sent its topology', () => known.get(taken.address)!.topology !== undefined)
  assert.equal(cluster.members.size, 2)
  send({})
  await until('the member is back', () => cluster.members.size === 3)
})

test('members that return with another view are called only until the seed is back', async t => {
  const played = await PlayedCluster.start(t)
  const { cluster } = await nodesOf(t, [played.nodes[0]!.address])
  const send = (seed: object, others: object) => {
    played.nodes.forEach((node, i) => (node.own = i === 0 ? seed : others))
    played.events.emit('change')
  }
  await until('all three are members', () => cluster.members.size === 3)
  send({ nodes: [] }, { nodes: [] })
  await until('all are lost', () => cluster.members.size === 0)
  send({ nodes: [] }, { viewId: 2 })
  await until('the others are called', () => cluster.members.size === 2)
  send({}, { viewId: 2 })
  await until('only the seed is called', () => cluster.members.size === 1)
  assert.equal([...cluster.members][0]!.address, played.nodes[0]!.address)
})

test('a node that was closed does not connect again', async t => {
  const played = await PlayedCluster.start(t)
  const { address } = played.nodes[0]!
  const node = make<{ isConnected: boolean; close(): void; client: { getChannel(): { getConnectivityState: () => number } } }>('node', 'Node', address, address, make('credentials', 'Credentials'), () => {})
  await until('it is connected', () => node.isConnected)
  const asked = t.mock.method(node.client.getChannel(), 'getConnectivityState') // which starts a connection
  node.close()
  await setImmediate()
  assert.equal(asked.mock.callCount(), 0)
})

test('TLS to an IP address verifies that address', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'sluice-ip-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const [cert, key] = [join(folder, 'cert.pem'), join(folder, 'key.pem')]
  const subject = ['-subj', '/CN=node', '-addext', 'subjectAltName=IP:127.0.0.1,IP:::1,DNS:sluice.invalid']
  execFileSync('openssl', ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', cert, ...subject], { stdio: 'ignore' })
  const { target } = await Cluster.start(t, 1, ['--tls-cert', cert, '--tls-key', key])
  const check = (name?: string) => {
    const limiter = new Sluice(target, { tls: { ca: cert, name }, timeoutMs: 2000, log: { info() {}, warn() {} } })
    return limiter.check('key').finally(() => limiter.close())
  }
  for (const name of ['127.0.0.1', '::1']) assert.ok((await check(name)).allowed)
  await assert.rejects(check(), /altnames/)
})
