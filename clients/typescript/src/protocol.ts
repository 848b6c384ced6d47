// What the application's thread and the client's own thread send each other.
import type { AcquireAllResponse, AcquireRequest, CheckAllResponse, CheckRequest, Organization, OrganizationUsage, ReleaseRequest } from './messages.js'
import type { Failure } from './errors.js'

/** How long a check or an acquisition may take, and what happens after that. */
export interface Terms {
  timeoutMs: number
  failsOpen: boolean
  /** The call may wait beyond its timeout while the cluster is alive. */
  mayWait: boolean
}

/** The calls that the client's thread takes, each with its arguments and its answer. */
export interface Calls {
  /** Waits until a node has answered this client. */
  ready: { timeoutMs: number; answer: object }
  check: Terms & { checks: CheckRequest[]; requestId: string; answer: CheckAllResponse }
  /** The leases that are granted are renewed from then on, unless they are left to expire. */
  acquire: Terms & { runs: AcquireRequest[]; letExpire?: boolean; requestId: string; answer: AcquireAllResponse }
  attach: { leaseId: string; ttlMs: number; answer: object }
  /** Releases a lease. With `keep` its slot stays taken, for a worker in another process. `identity` is that of its key, if known. */
  giveUp: { release: ReleaseRequest; identity?: string; keep: boolean; timeoutMs: number; answer: object }
  /** Releases a lease that was left to expire. */
  release: { release: ReleaseRequest; identity: string; timeoutMs: number; answer: object }
  /** Reads up to 1,000 organizations. `prefer` is the `address` of the previous answer, so a silent node delays only one request. */
  usage: { organizations: Organization[]; prefer?: string; requestId: string; timeoutMs: number; answer: { items: UsageItem[]; address?: string } }
  /**
   * Releases all leases. `exit` is for a caller whose event loop has ended: after `waitMs` at most, `result` gets the number of
   * leases that stay unsettled.
   */
  close: { exit?: { waitMs: number; result: SharedArrayBuffer }; answer: object }
}

/** The usage of one organization, or why it is missing. */
export type UsageItem = { usage: OrganizationUsage; failure?: undefined } | { usage?: undefined; failure: Failure }

export type Call = { [K in keyof Calls]: { call: K } & Omit<Calls[K], 'answer'> }[keyof Calls]

/** Makes a call. The promise is never rejected. The signal ends an acquisition's wait in its queue, and the extension of its timeout. */
export type Ask = <K extends keyof Calls>(call: { call: K } & Omit<Calls[K], 'answer'>, signal?: AbortSignal) => Promise<Result<K>>

/** With `inPlaceOf` the answer is a remembered denial, and the call itself has failed in that way. */
export type Result<K extends keyof Calls> =
  | { answer: Calls[K]['answer']; inPlaceOf?: Failure; failure?: undefined }
  | { answer?: undefined; inPlaceOf?: undefined; failure: Failure }

/** What the application is told without having asked. */
export interface Events {
  /** The slots of these leases may belong to somebody else. Without ids: those of all leases. */
  lost(why: Failure, leaseIds?: string[]): void
  /** Something has gone wrong in the background. */
  problem(message: string): void
}

/** Checks or their results, as packing.ts writes them. */
export type Packed = (string | number)[]

export type ToThread = (Call & { number: number }) | { abort: number } | Packed

/** The results of calls that aren't packed. The thread also sends this without any, when its last lease has ended. */
export interface Results {
  results: [number: number, result: Result<keyof Calls>][]
  hasLeases: boolean
}

export type FromThread = Packed | Results | { lost: string[]; why: Failure } | { problem: string }
