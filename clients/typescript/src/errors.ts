import type { Decision } from './decision.js'
import { refusalOfDenial, refuse, type Refusal } from './refusals.js'

/** Why a call has no answer, in a form that can be sent to another thread. */
export interface Failure {
  /** The name of gRPC's status, such as UNAVAILABLE. */
  grpc: string
  message: string
  /** ErrorInfo.reason of the node, such as VALIDATION_ERROR. Empty: no node has sent one. */
  info: string
  /** The client has rejected the call itself, because its key has too many. Such a call never fails open. */
  isKeyBusy?: boolean
  /** A node has rejected the call because it is overloaded. */
  isRejection?: boolean
  /** The call must not fail open, because the nodes are overloaded and have recently denied its key. */
  failsClosed?: boolean
}

export const closed: Failure = { grpc: 'CANCELLED', message: 'the client is closed', info: '' }
export const aborted: Failure = { grpc: 'CANCELLED', message: 'the caller has aborted the call', info: '' }
export const keyBusy: Failure = { grpc: 'UNAVAILABLE', message: 'too many calls for this key are waiting in the client', info: '', isKeyBusy: true }

const undecided = new Set(['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'CANCELLED', 'ABORTED', 'INTERNAL', 'UNKNOWN', 'DATA_LOSS'])

/** Reports whether a failure means that nobody decided. After any other the same call would fail again. */
export function isUndecided(failure: Failure): boolean {
  return undecided.has(failure.grpc)
}

export function unsettledMessage(leases: number, why: string): string {
  return `leases were not settled, so what they reserved stays counted: ${leases}, the last one because: ${why}`
}

/** Contract's codes for a gRPC status that came without details, as from a proxy. */
const codes: Record<string, string> = {
  INVALID_ARGUMENT: 'invalid_request',
  OUT_OF_RANGE: 'invalid_request',
  ALREADY_EXISTS: 'conflict',
  NOT_FOUND: 'not_found',
  FAILED_PRECONDITION: 'gone',
  UNAUTHENTICATED: 'invalid_api_key',
  PERMISSION_DENIED: 'forbidden',
  RESOURCE_EXHAUSTED: 'payload_too_large',
  UNIMPLEMENTED: 'not_implemented',
  UNAVAILABLE: 'service_unavailable',
  DEADLINE_EXCEEDED: 'service_unavailable',
  CANCELLED: 'service_unavailable',
  ABORTED: 'service_unavailable',
}

/**
 * Why there is no decision. If it is not {@link Undecided}, the same call would fail again: it is wrong, or a node
 * refuses the client's token or name. A failed TLS handshake is Undecided. The message may name a field, and never has a key.
 */
export class SluiceError extends Error {
  /** A code of the API's contract, such as `validation_error`. It is about this program's call, not for your API's clients. */
  readonly code: string
  /** The status of gRPC, such as `INVALID_ARGUMENT`. */
  readonly grpc: string

  constructor(failure: Failure) {
    super(failure.message)
    this.name = new.target.name
    this.code = failure.info.toLowerCase() || (codes[failure.grpc] ?? 'internal_error')
    this.grpc = failure.grpc
  }

  /** The status for your API's client, if no handler catches the error: Express and Fastify take it from here. */
  get status(): number {
    return refusalOfError(this).status
  }

  /** The headers that go with it. */
  get headers(): Record<string, string> {
    return refusalOfError(this).headers
  }
}

/**
 * Nobody decided: no node answered in time, or those that did could not decide. The same call may succeed later. A failed TLS
 * handshake, as with a missing, expired or untrusted certificate, is such an outage too: with `fail: 'open'` the request passes.
 *
 * It is also thrown, even with `fail: 'open'`, if one key has more calls than the client can send in time, or if the nodes
 * are overloaded and have recently denied the key.
 */
export class Undecided extends SluiceError {
  /** A node rejected the call because it is overloaded. It counted nothing, and the client doesn't retry the call. */
  readonly overloaded: boolean

  constructor(failure: Failure) {
    super(failure)
    this.overloaded = failure.isRejection ?? false
  }
}

/** A run with the same id is going on already. */
export class AlreadyRunning extends SluiceError {}

/** Returns the error for a call that has failed. */
export function errorOf(failure: Failure): SluiceError {
  if (failure.grpc === 'ALREADY_EXISTS') return new AlreadyRunning(failure)
  return new (isUndecided(failure) ? Undecided : SluiceError)(failure)
}

/** A request, run or reservation was denied. */
export class LimitReached extends SluiceError {
  constructor(readonly decision: Decision) {
    super({ grpc: 'OK', info: 'RATE_LIMIT_EXCEEDED', message: `${decision.reason}: ${refusalOfDenial(decision).body.message}` })
  }
}

/**
 * Returns the answer to a request for which a call of the limiter failed. Any other error than those of this package, and a
 * call that is wrong, are faults of the server: log them.
 */
export function refusalOfError(error: unknown): Refusal {
  if (error instanceof LimitReached) return refusalOfDenial(error.decision)
  if (error instanceof AlreadyRunning) return refuse('conflict')
  return refuse(error instanceof Undecided ? 'service_unavailable' : 'internal_error')
}
