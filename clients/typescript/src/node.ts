// One address of the limiter: its connection and its health.
import { connect, isIP } from 'node:net'
import { Client, connectivityState, Metadata, type ServiceError } from '@grpc/grpc-js'
import { CheckStreams, StreamedCheck, type Done } from './checkstream.js'
import type { Credentials } from './credentials.js'
import type { CheckRequest, Methods, Topology } from './messages.js'
import { maxPartitions } from './routes.js'
import { Watch } from './watch.js'
import { failureOf, healthType, methodOf, typeOf } from './wire.js'

const notServing = 2

/** A node that did not answer so many tries in a row is asked by one call a second only, until it answers. */
const maxMisses = 3
const avoidForMs = 1000

const options = {
  'grpc.initial_reconnect_backoff_ms': 50,
  'grpc.max_reconnect_backoff_ms': 800, // changed by up to a fifth at random, so below a second
  'grpc.keepalive_time_ms': 11_000, // nodes end connections that ping more often than every 10 s, and timers may be early
  'grpc.keepalive_timeout_ms': 2000,
  'grpc.keepalive_permit_without_calls': 1,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_channelz': 0,
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_retries': 0,
}

/** One address of the limiter, with its connection. Times are those of performance.now(). */
export class Node {
  /** When it last answered any call. */
  answeredAt = -Infinity
  /** When it last confirmed, in response to a ping, that slow calls should wait. */
  confirmedAt = -Infinity
  /** False while the node asks callers to go elsewhere, as when the cluster has set it aside. */
  isServing = true
  isConnected = false
  /** What the node says about its cluster, and since when. Undefined while it has no subscription. */
  topology: Topology | undefined
  topologyAt = -Infinity
  /** The name of the member that sent the last topology. */
  memberName = ''
  /** Whether this subscription has sent the same view as a seed, or as another verified node. */
  isVerified = false
  /** Whether it has ever sent the view that the client had then. */
  wasReached = false
  private readonly watches = [this.healthWatch(), this.topologyWatch()]
  private readonly checks = new CheckStreams({ open: () => this.openStream(), sendAlone: (check, done) => this.sendAlone(check, done) })
  private misses = 0
  private avoidedUntil = 0
  private client: Client
  private isClosed = false
  private isCutOff = false

  /**
   * Connects in the background, and again whenever the connection ends.
   *
   * @param address host and port
   * @param name what the user has called it, for certificates
   * @param changed is called whenever the connection begins or ends, the topology changes, or the node becomes avoided
   */
  constructor(
    readonly address: string,
    readonly name: string,
    private readonly credentials: Credentials,
    private readonly changed: () => void,
  ) {
    this.client = this.connect()
  }

  private connect(): Client {
    const family = isIP(partsOf(this.address).host)
    const scheme = family ? `ipv${family}` : 'dns'
    const [credentials, tlsOptions] = this.credentials.channel(partsOf(this.name).host)
    const client = new Client(`${scheme}:${this.address}`, credentials, { ...options, ...tlsOptions, 'grpc.default_authority': this.name })
    const follow = () => {
      if (this.client !== client || this.isClosed) return // asking for its state would make even a closed channel connect
      const channel = client.getChannel()
      const state = channel.getConnectivityState(true) // and connects if it was idle
      this.isConnected = state === connectivityState.READY
      if (this.isConnected) this.endAvoidance() // it may be a new process
      this.checks.reset() // after a GOAWAY, streams would keep the old connection open
      for (const watch of this.watches) {
        if (this.isConnected) watch.start(client)
        else watch.stop()
      }
      channel.watchConnectivityState(state, Infinity, follow)
      this.changed()
    }
    setImmediate(follow)
    return client
  }

  /** Connects anew, with the present credentials. Calls under way may end. */
  reconnect(): void {
    const old = this.client
    this.client = this.connect()
    this.isConnected = false
    setTimeout(() => old.close(), 5000).unref()
  }

  /**
   * Finds out whether the network drops packets for this node, and connects anew as soon as it does not. TCP alone repeats a
   * lost packet after pauses that grow to a minute. Call it each second while the node is not connected.
   */
  probe(): void {
    const { host, port } = partsOf(this.address)
    const socket = connect({ host, port, timeout: 1000 })
    const answered = () => {
      socket.destroy()
      if (this.isCutOff && !this.isClosed) this.reconnect()
      this.isCutOff = false
    }
    socket.once('connect', answered)
    socket.once('error', (error: NodeJS.ErrnoException) => error.code === 'ECONNREFUSED' && answered())
    socket.once('timeout', () => {
      socket.destroy()
      this.isCutOff = true
    })
  }

  close(): void {
    this.isClosed = true
    this.isConnected = false
    this.watches.forEach(watch => watch.stop())
    this.checks.reset()
    this.client.close()
  }

  private healthWatch(): Watch<{ status?: number }> {
    return new Watch({
      path: '/grpc.health.v1.Health/Watch',
      deserialize: healthType.deserialize,
      metadata: () => new Metadata(),
      onMessage: ({ status }) => (this.isServing = status !== notServing),
      onEnd: isUnimplemented => (this.isServing ||= isUnimplemented),
    })
  }

  private topologyWatch(): Watch<Topology> {
    const set = (topology?: Topology) => {
      if (!topology && !this.topology) return
      this.topology = topology
      this.topologyAt = performance.now()
      if (!topology) this.isVerified = false
      this.memberName = topology?.answeredBy ?? this.memberName
      this.changed()
    }
    return new Watch({
      path: '/sluice.v1.TopologyService/Watch',
      deserialize: typeOf<Topology>('sluice.v1.WatchResponse').deserialize,
      metadata: () => this.metadata(),
      onMessage: topology => set(isValid(topology) ? topology : undefined),
      onEnd: () => set(),
    })
  }

  get isAvoided(): boolean {
    return this.avoidedUntil !== 0
  }

  /** Reports whether a call may ask the node now. For an avoided node that is one call a second, which must then ask it. */
  admit(now: number): boolean {
    if (!this.isAvoided) return true
    if (now < this.avoidedUntil) return false
    this.avoidedUntil = now + avoidForMs
    return true
  }

  /** Counts a try without an answer. */
  countMiss(now: number): void {
    this.misses++
    if (this.misses < maxMisses || this.isAvoided) return
    this.avoidedUntil = now + avoidForMs
    this.changed()
  }

  noteAnswer(now: number): void {
    this.answeredAt = now
    this.endAvoidance()
  }

  private endAvoidance(): void {
    this.misses = 0
    this.avoidedUntil = 0
  }

  /**
   * Makes one call, once. The node learns how long the caller waits, but grpc has no timer of its own for that: it would
   * fire before an answer is read that has arrived while this thread stood still.
   *
   * `patienceMs` is the time until the caller may give up or ask another node. The node stops waiting for a key lookup before
   * then, or else a new key could pass by fail-open.
   *
   * @returns a function that cancels the call
   */
  send<M extends keyof Methods>(
    method: M,
    request: Methods[M][0],
    { timeoutMs, patienceMs }: { timeoutMs: number; patienceMs: number },
    requestId: string,
    done: (error: ServiceError | null, response?: Methods[M][1]) => void,
  ): () => void {
    const { path, requestSerialize, responseDeserialize } = methodOf(method)
    const metadata = this.metadata()
    metadata.set('grpc-timeout', `${Math.max(1, Math.ceil(timeoutMs))}m`)
    if (patienceMs < timeoutMs) metadata.set('x-sluice-patience-ms', String(Math.max(0, Math.floor(patienceMs))))
    if (requestId) metadata.set('x-request-id', requestId)
    const call = withoutStacks(() => this.client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, metadata, done))
    return () => call.cancel()
  }

  /** Is {@link send} for a check that may share a message with others of its group. Returns undefined if the node takes no streams. */
  stream(request: CheckRequest, requestId: string, timeoutMs: number, group: string | number, done: Done): { cancel(): void } | undefined {
    if (!this.checks.isSupported) return undefined
    const check = new StreamedCheck(request, requestId, timeoutMs, done)
    this.checks.add(check, group)
    return check
  }

  private openStream() {
    const same = (bytes: Buffer) => bytes
    return this.client.makeBidiStreamRequest('/sluice.v1.RateLimiterService/CheckStream', same, same, this.metadata())
  }

  private sendAlone({ request, requestId, timeoutMs }: StreamedCheck, done: Done): () => void {
    return this.send('Check', request, { timeoutMs, patienceMs: 0 }, requestId, (error, response) =>
      error ? done(failureOf(error)) : done(undefined, { ...response, skippedLookup: true }),
    )
  }

  private metadata(): Metadata {
    const metadata = new Metadata()
    const token = this.credentials.token()
    if (token) metadata.set('authorization', `Bearer ${token}`)
    return metadata
  }
}

/** grpc captures a stack for each unary call, in case it fails. That is a tenth of the call's cost, and nobody reads it. */
function withoutStacks<T>(work: () => T): T {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0
  try {
    return work()
  } finally {
    Error.stackTraceLimit = stackTraceLimit
  }
}

/** Returns the host of an address, without brackets, and its port. */
export function partsOf(address: string): { host: string; port: number } {
  const colon = address.lastIndexOf(':')
  return { host: address.slice(0, colon).replace(/^\[|\]$/g, ''), port: Number(address.slice(colon + 1)) }
}

function isValid({ routingKey, holders, nodes, answeredBy }: Topology): boolean {
  const hasPartitions = routingKey.length === 16 && holders.length > 0 && holders.length <= maxPartitions
  return hasPartitions && holders.every(n => n <= nodes.length) && nodes.every(n => /:\d+$/.test(n.address)) && nodes.some(n => n.name === answeredBy)
}
