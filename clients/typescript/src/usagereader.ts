// One request of Sluice.usage, in the client's own thread. It doesn't use call.ts, because that updates the health of nodes,
// and a slow report must not change where checks go.
import { nameOf } from './decision.js'
import { isUndecided, type Failure } from './errors.js'
import type { UsageResult } from './messages.js'
import type { Node } from './node.js'
import { afterReading, type Nodes } from './nodes.js'
import type { Calls, Result, UsageItem } from './protocol.js'
import { failureOf, failureOfStatus, incomplete } from './wire.js'

type UsageCall = Omit<Calls['usage'], 'answer'>

/** Tries each node at most once, and never throws. */
export async function requestUsage(nodes: Nodes, call: UsageCall): Promise<Result<'usage'>> {
  const end = performance.now() + call.timeoutMs
  const tried = new Set<Node>()
  const untried = () => nodes.ranked(call.prefer).filter(node => !tried.has(node))
  let unreadable: Result<'usage'> | undefined // is returned unless another node does better
  let worst: { failure: Failure; relevance: number } | undefined
  while (performance.now() < end) {
    if (untried().length === 0) await within(end - performance.now(), nodes.firstLookUp)
    const [node, ...others] = untried()
    if (!node) break
    tried.add(node)
    const leftMs = end - performance.now()
    const result = await ask(node, call, others.length > 0 ? leftMs / 2 : leftMs) // leaves time for the next node
    const { answer, failure } = result
    if (answer) {
      if (!isUnreadable(answer.items)) return result
      unreadable = result
      continue
    }
    if (!isUndecided(failure) && failure.grpc !== 'UNIMPLEMENTED') return result
    const relevance = relevanceOf(failure, node)
    if (!worst || relevance > worst.relevance) worst = { failure, relevance }
  }
  return unreadable ?? { failure: worst?.failure ?? { ...noAnswer(call), message: `no node was connected${await nodes.whyNotConnected()}` } }
}

async function ask(node: Node, call: UsageCall, timeoutMs: number): Promise<Result<'usage'>> {
  const { organizations, requestId } = call
  const { promise: response, resolve } = Promise.withResolvers<Result<'usage'>>()
  const cancel = node.send('Usage', { organizations }, { timeoutMs, patienceMs: timeoutMs }, requestId, (error, received) => {
    if (error) resolve({ failure: failureOf(error) })
    else if (received?.results.length !== organizations.length) resolve({ failure: incomplete('Usage') })
    else resolve({ answer: { items: received.results.map(itemOf), address: node.address } })
  })
  const result = await within(timeoutMs, response)
  if (!result) cancel()
  return result ?? { failure: noAnswer(call) }
}

/** Returns the promise's value, or undefined if that takes too long. A response that has already arrived is still read. */
function within<T>(timeoutMs: number, promise: Promise<T>): Promise<T | undefined> {
  const { promise: timeout, resolve } = Promise.withResolvers<undefined>()
  const timer = setTimeout(() => void afterReading().then(() => resolve(undefined)), Math.max(0, Math.ceil(timeoutMs)))
  return Promise.race([promise, timeout]).finally(() => clearTimeout(timer))
}

function noAnswer(call: UsageCall): Failure {
  return { grpc: 'DEADLINE_EXCEEDED', message: `no answer within ${call.timeoutMs} ms`, info: '' }
}

function itemOf({ usage, error }: UsageResult): UsageItem {
  if (usage && nameOf(usage.exactness, 'EXACTNESS_')) return { usage }
  return { failure: error?.code ? failureOfStatus(error) : incomplete('Usage') }
}

/** Reports whether the node could read nothing for now, as when it is cut off from its cluster. */
function isUnreadable(items: UsageItem[]): boolean {
  return !items.some(item => item.usage) && items.some(item => item.failure?.grpc === 'UNAVAILABLE')
}

/**
 * Chooses which failure to report when all nodes have failed. A node that is only busy makes a retry worthwhile, but an
 * unreachable address must not hide that the other addresses have the wrong port.
 */
function relevanceOf(failure: Failure, node: Node): number {
  if (failure.grpc === 'UNIMPLEMENTED') return 1
  return node.isConnected ? 2 : 0
}
