// Nodes whose gRPC health is NOT_SERVING while they still respond to calls.
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import * as grpc from '@grpc/grpc-js'
import { until } from './nodes.ts'
import { make } from './virtual.ts'

interface Node {
  address: string
  isServing: boolean
  countMiss(now: number): void
}

interface Nodes {
  pick(excluded: () => boolean, now: number): Node
  ranked(): Node[]
  close(): void
}

type Watch = grpc.ServerWritableStream<Buffer, Buffer>

const serving = Buffer.from([8, 1])
const notServing = Buffer.from([8, 2])

async function serveHealth(t: TestContext): Promise<{ address: string; watches: Watch[] }> {
  const server = new grpc.Server()
  t.after(() => server.forceShutdown())
  const watches: Watch[] = []
  const same = (bytes: Buffer) => bytes
  server.register('/grpc.health.v1.Health/Watch', (watch: Watch) => watches.push(watch), same, same, 'serverStream')
  const credentials = grpc.ServerCredentials.createInsecure()
  const port = await new Promise<number>(resolve => server.bindAsync('127.0.0.1:0', credentials, (_, port) => resolve(port)))
  return { address: `127.0.0.1:${port}`, watches }
}

/** Connects to some nodes, and has the first one report NOT_SERVING. */
async function setAside(t: TestContext, size: number): Promise<{ all: Node[]; watches: Watch[]; shares: () => number[] }> {
  const servers = await Promise.all(Array.from({ length: size }, () => serveHealth(t)))
  const credentials = make<{ close(): void }>('credentials', 'Credentials')
  const nodes = make<Nodes>('nodes', 'Nodes', servers.map(server => server.address), credentials)
  t.after(() => [nodes, credentials].forEach(part => part.close()))
  await until('all nodes are watched', () => servers.every(server => server.watches.length > 0))
  const all = servers.map(({ address }) => nodes.ranked().find(node => node.address === address)!)
  const { watches } = servers[0]!
  watches[0]!.write(notServing)
  await until('the status has arrived', () => !all[0]!.isServing)
  const shares = () => {
    const picked = Array.from({ length: 6 }, () => nodes.pick(() => false, 0))
    return all.map(node => picked.filter(other => other === node).length)
  }
  return { all, watches, shares }
}

test('the other nodes share the calls until the node is serving again, even if its watch ends', async t => {
  const { all, watches, shares } = await setAside(t, 3)
  watches[0]!.end()
  await until('the node is watched again', () => watches.length === 2)
  assert.deepEqual(shares(), [0, 3, 3])
  watches[1]!.write(serving)
  await until('the status has arrived', () => all[0]!.isServing)
  assert.deepEqual(shares(), [2, 2, 2])
})

test('the node gets the calls if it is the only one', async t => {
  const { shares } = await setAside(t, 1)
  assert.deepEqual(shares(), [6])
})

test('the node gets the calls if the other one is silent', async t => {
  const { all, shares } = await setAside(t, 2)
  for (let i = 0; i < 3; i++) all[1]!.countMiss(0)
  assert.deepEqual(shares(), [6, 0])
})
