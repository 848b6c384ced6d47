// A cluster whose gRPC servers the test plays: it sets their topologies, and sees and holds back their checks.
import { EventEmitter, once } from 'node:events'
import type { TestContext } from 'node:test'
import * as grpc from '@grpc/grpc-js'
import { Sluice, type SluiceOptions } from '@overten/sluice'
import { until } from './nodes.ts'
import { load, make, rejection } from './virtual.ts'

export interface Check {
  key: string
  requestId: string
  idempotencyKey: string
}

interface Message {
  sequence: string
  timeoutMs: number
  checks: Check[]
  skipLookupWait: boolean
}

export const { typeOf } = load<{ typeOf: <T>(name: string) => { serialize: (message: object) => Buffer; deserialize: (bytes: Buffer) => T } }>('wire')

export class PlayedNode {
  address = ''
  /** The keys of each message on a stream, and those of the calls of Check. */
  readonly messages: string[][] = []
  readonly calls: string[] = []
  readonly streams: grpc.ServerDuplexStream<Message, object>[] = []
  /** Replaces fields of the cluster's topology. */
  own: object = {}
  /** Ends each stream with this status. */
  refusal: grpc.status | undefined
  readonly name: string
  private readonly cluster: PlayedCluster
  private readonly server = new grpc.Server()

  constructor(name: string, cluster: PlayedCluster) {
    this.name = name
    this.cluster = cluster
  }

  get keys(): string[] {
    return [...this.messages.flat(), ...this.calls]
  }

  async start(t: TestContext): Promise<void> {
    const serve = (path: string, request: string, response: string, type: string, handler: unknown) =>
      this.server.register(`/sluice.v1.${path}`, handler as grpc.handleUnaryCall<unknown, object>, typeOf(`sluice.v1.${response}`).serialize, typeOf(`sluice.v1.${request}`).deserialize, type)
    serve('TopologyService/Watch', 'WatchRequest', 'WatchResponse', 'serverStream', this.watch)
    serve('RateLimiterService/CheckStream', 'CheckStreamRequest', 'CheckStreamResponse', 'bidi', this.stream)
    serve('RateLimiterService/Check', 'CheckRequest', 'CheckResponse', 'unary', this.check)
    t.after(() => this.server.forceShutdown())
    const port = await new Promise<number>(resolve => this.server.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (_, port) => resolve(port)))
    this.address = `127.0.0.1:${port}`
  }

  private readonly watch = (stream: grpc.ServerWritableStream<object, object>) => {
    const send = () => stream.write({ ...this.cluster.topology, answeredBy: this.name, ...this.own })
    this.cluster.events.on('change', send)
    send()
  }

  private readonly stream = (stream: grpc.ServerDuplexStream<Message, object>) => {
    this.streams.push(stream)
    if (this.refusal) return void stream.emit('error', { code: this.refusal })
    stream.on('end', () => stream.end())
    stream.on('data', ({ sequence, checks, skipLookupWait }: Message) => {
      this.messages.push(checks.map(check => check.key))
      const results = checks.map((check, i) => this.cluster.decide(check, skipLookupWait, i))
      void Promise.all(results).then(results => stream.write({ sequence, results }))
    })
  }

  private readonly check: grpc.handleUnaryCall<Check, object> = ({ request }, respond) => {
    this.calls.push(request.key)
    void this.cluster.decide(request, false, 0).then(result => respond(null, result))
  }
}

/** Node i leads partition i. Keys that begin with new, invalid, undecided or rejected get such results. */
export class PlayedCluster {
  readonly nodes = [0, 1, 2].map(i => new PlayedNode(`node-${i}`, this))
  readonly topology = { viewId: 1, routingKey: Buffer.alloc(16), holders: [1, 2, 3], nodes: [] as { name: string; address: string; setAside?: boolean }[] }
  /** Emit `change` to send the topology again, and `go` to release the held keys. */
  readonly events = new EventEmitter().setMaxListeners(0)
  readonly held = new Set<string>()
  /** Of the keys that count for an organization. */
  readonly partitions = new Map<string, number>()
  readonly checks: Check[] = []

  static async start(t: TestContext): Promise<PlayedCluster> {
    const cluster = new PlayedCluster()
    for (const node of cluster.nodes) await node.start(t)
    cluster.topology.nodes = cluster.nodes.map(({ name, address }) => ({ name, address }))
    return cluster
  }

  /** Returns a client of the first node, once it sends the keys of these partitions to their leaders in shared messages. */
  async connect(t: TestContext, reached = [0, 1, 2], options: SluiceOptions = {}): Promise<Sluice> {
    const limiter = new Sluice(this.nodes[0]!.address, { timeoutMs: 60_000, ...options })
    t.after(() => limiter.close())
    await until('the client has the topology', async () => {
      const keys = reached.map(partition => this.keysOf(partition, 3, 'probe'))
      this.forget()
      await Promise.all(keys.flat().map(key => limiter.check(key)))
      const isShared = (messages: string[][]) => messages.some(message => message.length > 1)
      return reached.every((partition, i) => keys[i]!.every(key => this.nodes[partition]!.keys.includes(key)) && isShared(this.nodes[partition]!.messages))
    })
    this.forget()
    return limiter
  }

  forget(): void {
    for (const list of [this.checks, ...this.nodes.flatMap(node => [node.messages, node.calls])]) list.length = 0
  }

  keysOf(partition: number, count: number, prefix = 'key'): string[] {
    const routes = make<{ find(key: string, tier: string): { partition: number } }>('routes', 'Routes', this.topology.routingKey, 3)
    const keys = Array.from({ length: 20 * count + 50 }, (_, i) => `${prefix}-${i}`)
    return keys.filter(key => routes.find(key, '').partition === partition).slice(0, count)
  }

  async decide(check: Check, skipsLookup: boolean, index: number): Promise<object> {
    const { key } = check
    const isRetry = this.checks.some(earlier => earlier.key === key)
    this.checks.push(check)
    const decision = { exactness: 'EXACTNESS_EXACT', partition: this.partitions.get(key) }
    if (key.startsWith('new') && skipsLookup) return { decision: { ...decision, reason: 'REASON_LOOKUP_PENDING' } }
    if (this.held.has(key)) await once(this.events, 'go')
    if (key.startsWith('invalid')) return { error: { code: 3, message: `/checks/${index}/tier: is unknown` } }
    if (key.startsWith('undecided') && !isRetry) return { error: { code: 14, message: 'no leader' } }
    if (key.startsWith('rejected')) return { error: index < 8 ? rejection : { code: 14 } }
    return { decision: { ...decision, allowed: true, limit: 1000, remaining: 999 } }
  }

  release(): void {
    this.held.clear()
    this.events.emit('go')
  }
}
