// The client's own thread. It speaks to the nodes, so that a blocked event loop of the application neither delays an answer
// nor loses a lease.
import { parentPort, workerData } from 'node:worker_threads'
import { call, type CallOptions, type Outcome } from './call.js'
import { Credentials } from './credentials.js'
import { isUndecided, type Failure } from './errors.js'
import { Leases } from './leases.js'
import type { CheckAllResponse, CheckRequest } from './messages.js'
import { Nodes } from './nodes.js'
import type { TLSFiles } from './options.js'
import type { Call, Calls, FromThread, Result } from './protocol.js'
import { incomplete, lacksMeters, olderNode } from './wire.js'

export interface WorkerData {
  target: string[]
  tls?: TLSFiles
  tokenFile?: string
}

/** The first connection may take longer than a check: until a node has answered, calls of this first time have all of it. */
const firstMs = 1000

const data = workerData as WorkerData
const port = parentPort!
const credentials = new Credentials(data.tls, data.tokenFile)
const nodes = new Nodes(data.target, credentials)
const leases = new Leases(nodes, (id, why) => send({ lost: [id], why }))
const firstUntil = performance.now() + firstMs
let isFirst = true

function send(message: FromThread): void {
  port.postMessage(message)
}

function deadlineAfter(timeoutMs: number): number {
  const deadline = performance.now() + timeoutMs
  return isFirst ? Math.max(deadline, firstUntil) : deadline
}

/** Returns what a call has brought as it is sent to the application. */
function resultOf<T>(outcome: { answer?: T; failure?: Failure }): { answer: T; failure?: undefined } | { answer?: undefined; failure: Failure } {
  if (outcome.answer || !isUndecided(outcome.failure!)) isFirst = false
  return outcome.answer ? { answer: outcome.answer } : { failure: outcome.failure! }
}

const done = { answer: {} }

async function handle(c: Call): Promise<Result<keyof Calls>> {
  switch (c.call) {
    case 'check':
      return check(c.checks, { deadline: deadlineAfter(c.timeoutMs), requestId: c.requestId })
    case 'acquire':
      return resultOf(await leases.acquire(c.runs, { deadline: deadlineAfter(c.timeoutMs), requestId: c.requestId }, c.letExpire))
    case 'ready':
      return resultOf(await call(nodes, 'CheckBatch', { checks: [] }, { deadline: performance.now() + c.timeoutMs }))
    case 'attach': {
      const failure = await leases.attach(c.leaseId, c.ttlMs)
      return failure ? { failure } : done
    }
    case 'giveUp': {
      const failure = await leases.giveUp(c.release, c.timeoutMs, c.keep)
      return failure ? { failure } : done
    }
    case 'release': {
      const failure = await leases.release(c.release, c.timeoutMs)
      return failure ? { failure } : done
    }
    case 'close':
      await leases.close()
      if (c.flag) {
        const flag = new Int32Array(c.flag)
        Atomics.store(flag, 0, 1)
        Atomics.notify(flag, 0)
      }
      nodes.close()
      credentials.close()
      return done
  }
}

async function check(checks: CheckRequest[], options: CallOptions): Promise<Result<'check'>> {
  const outcome = checks.length === 1 ? await checkOne(checks[0]!, options) : await call(nodes, 'CheckAll', { checks }, options)
  const decisions = outcome.answer?.decisions.filter(d => d.exactness !== 'EXACTNESS_UNSPECIFIED')
  if (decisions && decisions.length !== checks.length) return { failure: incomplete('Check') }
  const result = resultOf(outcome)
  return decisions?.some((d, i) => lacksMeters(checks[i]!, d)) ? { failure: olderNode } : result
}

/** Makes a usual check, which costs a node less than one of several keys, and returns the same for it. */
async function checkOne(request: CheckRequest, options: CallOptions): Promise<Outcome<CheckAllResponse>> {
  const { answer, ...rest } = await call(nodes, 'Check', request, options)
  if (!answer) return rest
  const decisions = answer.decision ? [answer.decision] : []
  return { ...rest, answer: { allowed: decisions.every(d => d.allowed), decisions } }
}

// grpc gives TLS an IP address as a name, which Node.js ignores and warns of.
Object.assign(process, { noDeprecation: true })

// All leases would be lost with this thread. A call that an error has interrupted ends at its deadline.
process.on('uncaughtException', error => send({ problem: String(error.stack) }))

port.on('message', ({ number, ...c }: Call & { number: number }) => {
  void handle(c).then(result => {
    send({ number, result })
    if (c.call === 'close') port.close()
  })
})
