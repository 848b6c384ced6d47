// The client's own thread. It speaks to the nodes, so that a blocked event loop of the application neither delays an answer
// nor loses a lease.
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { parentPort, workerData } from 'node:worker_threads'
import { call } from './call.js'
import { Credentials } from './credentials.js'
import { Deadline, extendedMs } from './deadline.js'
import { Decider } from './decider.js'
import { Denials } from './denials.js'
import { unsettledMessage } from './errors.js'
import { LagMonitor } from './lag.js'
import { Leases } from './leases.js'
import { Nodes } from './nodes.js'
import type { TLSFiles } from './options.js'
import { packResult, unpackChecks } from './packing.js'
import type { Call, Calls, FromThread, Packed, Result, ToThread } from './protocol.js'
import { KeyQueues } from './queues.js'
import { sleep } from './releases.js'
import { requestUsage } from './usagereader.js'

export interface WorkerData {
  target: string[]
  tls?: TLSFiles
  tokenFile?: string
  targetOnly?: boolean
  /** The CAs that the application's thread trusts, if the client needs them. Each thread has its own list. */
  defaultCAs?: string[]
}

/** The first connection may take longer than a check: until a node has answered, calls of this first time have all of it. */
const firstMs = 1000

const data = workerData as WorkerData
// An equal list is left alone, because setting it would drop the CAs of --use-openssl-ca, which Node.js doesn't list.
if (data.defaultCAs && data.defaultCAs.join() !== getCACertificates().join()) setDefaultCACertificates(data.defaultCAs)
const port = parentPort!
const credentials = new Credentials(data.tls, data.tokenFile)
const nodes = new Nodes(data.target, credentials, data.targetOnly)
const lag = new LagMonitor()
const leases = new Leases(nodes, lag, (id, why) => send({ lost: [id], why }), problem => send({ problem }))
leases.onIdle = () => setImmediate(sendResults)
const denials = new Denials()
const decider = new Decider(nodes, leases, new KeyQueues(lag), denials)
const firstUntil = performance.now() + firstMs

/** The deadlines of acquisitions that have not ended, by the number of their message. */
const abortable = new Map<number, Deadline>()

function send(message: FromThread): void {
  port.postMessage(message)
}

function deadlineAfter(timeoutMs: number): Deadline {
  return new Deadline(lag, decider.hasResponded ? timeoutMs : Math.max(timeoutMs, firstUntil - performance.now()))
}

const done = { answer: {} }

function handle(c: Call, number: number): Promise<Result<keyof Calls>> {
  if (c.call !== 'check') return handleOther(c, number)
  return decider.check(c.checks, { deadline: deadlineAfter(c.timeoutMs), requestId: c.requestId, failsClosed: !c.failsOpen, mayWait: c.mayWait })
}

async function handleOther(c: Exclude<Call, { call: 'check' }>, number: number): Promise<Result<keyof Calls>> {
  switch (c.call) {
    case 'acquire': {
      const deadline = deadlineAfter(c.timeoutMs)
      abortable.set(number, deadline)
      const options = { deadline, requestId: c.requestId, mayWait: c.mayWait }
      return decider.acquire(c.runs, options, c.letExpire, c.failsOpen).finally(() => abortable.delete(number))
    }
    case 'ready': // its timeout is the caller's own deadline, so it is not extended
      return decider.resultOf(await call(nodes, 'CheckBatch', { checks: [] }, { deadline: new Deadline(lag, c.timeoutMs, c.timeoutMs) }))
    case 'usage':
      return requestUsage(nodes, c)
    case 'attach': {
      const failure = await leases.attach(c.leaseId, c.ttlMs)
      return failure ? { failure } : done
    }
    case 'giveUp':
    case 'release': {
      const last = c.call === 'giveUp' ? leases.giveUp(c.release, c.timeoutMs, c.keep) : leases.release(c.release, c.timeoutMs)
      const failure = await last?.first
      const { identity, release } = c
      if (identity) denials.noteRelease(identity, release)
      if (identity && failure) void last?.last.then(stillFailing => stillFailing ?? denials.noteRelease(identity, release))
      return failure ? { failure } : done
    }
    case 'close': {
      const unsettled = await leases.close(c.exit?.waitMs)
      if (c.exit) {
        const result = new Int32Array(c.exit.result)
        Atomics.store(result, 0, unsettled)
        Atomics.notify(result, 0)
      } else if (unsettled > 0) {
        send({ problem: unsettledMessage(unsettled, 'the client was closed') })
      }
      if (!c.exit) await otherCallsEnded()
      nodes.close()
      credentials.close()
      return done
    }
  }
}

/** Lets the checks in flight get their decisions. With `fail: 'open'` they would pass unchecked. */
async function otherCallsEnded(): Promise<void> {
  for (const until = performance.now() + extendedMs; inFlight > 1 && performance.now() < until; ) await sleep(5)
}

// All leases would be lost with this thread. A call that an error has interrupted ends at its deadline.
process.on('uncaughtException', error => send({ problem: String(error.stack) }))

/** The results of this turn of the event loop. They go to the application together, as waking it is expensive. */
let packed: Packed = []
let others: [number, Result<keyof Calls>][] = []
let inFlight = 0
let hadLeases = false

function reply(number: number, result: Result<keyof Calls>, isCheck: boolean): void {
  const isFirst = packed.length + others.length === 0
  if (!isCheck || !packResult(packed, number, result as Result<'check'>)) others.push([number, result])
  if (inFlight === 0 && isCheck) sendResults()
  else if (isFirst) setImmediate(sendResults)
}

function sendResults(): void {
  if (packed.length > 0) send(packed)
  const hasLeases = !leases.isIdle
  if (others.length > 0 || (hadLeases && !hasLeases)) {
    send({ results: others, hasLeases })
    hadLeases = hasLeases
  }
  packed = []
  others = []
}

async function serve(c: Call, number: number): Promise<void> {
  lag.hold()
  inFlight++
  let result: Result<keyof Calls>
  try {
    result = await handle(c, number)
  } finally {
    lag.release()
    inFlight--
  }
  reply(number, result, c.call === 'check')
  if (c.call !== 'close') return
  sendResults()
  port.close()
}

port.on('message', (message: ToThread) => {
  if (Array.isArray(message)) unpackChecks(message, serve)
  else if ('abort' in message) abortable.get(message.abort)?.abort()
  else void serve(message, message.number)
})
