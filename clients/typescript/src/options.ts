// What callers may say, and checks of it before anything is sent.
import { readFileSync } from 'node:fs'
import { SluiceError } from './errors.js'
import type { AcquireRequest, CheckRequest, Meters } from './messages.js'

/** Paths of files in PEM. They are read again within seconds when they change. */
export interface TLSFiles {
  /** Authorities of the nodes' certificates. Absent: those that Node.js trusts. */
  ca?: string
  /** This client's certificate and its key, if nodes ask for one. */
  cert?: string
  key?: string
  /** The name that the nodes' certificates must have, if it is not that of their address. */
  name?: string
}

export interface SluiceOptions {
  /**
   * What becomes of a request when no node decides: `closed` throws {@link Undecided}, `open` lets it pass. A call that is
   * wrong, refused for its token, or one too many for its key's queue throws in both cases. A key that is known to have
   * nothing left stays denied until its wait is over. Default: `closed`.
   */
  fail?: 'closed' | 'open'
  /**
   * How long a call may take, with all its tries. If this process delays the call, a shorter timeout is extended up to one
   * second in all. Default: 50, but a client that fails closed then waits for up to one second while the cluster is alive.
   * Setting any value, even 50, turns that off.
   */
  timeoutMs?: number
  /** Encrypts the connections. `{}` trusts the authorities of Node.js. Absent: plain text. */
  tls?: TLSFiles
  /** A file with a token for nodes that ask for one. It is read again within seconds when it changes. */
  tokenFile?: string
  /** Connects only to the addresses in the target, and not to the other members of their cluster. Default: false. */
  targetOnly?: boolean
  /** Gets a line when an outage begins or ends and when a lease is lost, and never a key. Default: `console`. */
  log?: { warn(message: string): void; info(message: string): void }
}

/** A key, and what a request takes of it. */
export interface Key {
  /** Whom the request counts for: 1 to 256 bytes. */
  key: string
  /** The name of the key's limits in the policy, or limits such as `=60/1m,1000/1h;5;tokens=9000/1m`. Default: the policy's default. */
  tier?: string
  /**
   * Units that the request takes, up to 1,000,000,000. 0 takes nothing, and is allowed if 1 would be. Default: 1, and for
   * further keys the cost of the first. A further key with a cost of its own keeps it when a lease is settled.
   */
  cost?: number
  /**
   * Units that the request takes of up to 8 meters, as `{ tokens: 2000 }`: all of them and `cost`, or nothing. Beside them a
   * `cost` of 0 leaves the tier's windows out. Further keys take those of the first, or have their own and keep them, as with `cost`.
   */
  meters?: Meters
}

export interface CheckOptions extends Omit<Key, 'key'> {
  /** Further keys whose limits the request must fit, up to 7. It counts for all keys, or for none. */
  also?: (string | Key)[]
  /** Asks for the numbers of each window: `decision.windows`. */
  explain?: boolean
  /** The id under which nodes log the call: 1 to 128 of A-Z, a-z, 0-9, dot, underscore and hyphen. */
  requestId?: string
  /**
   * The scope with which the first key ends: see `CheckRequest.scope` in the gRPC API.
   * @internal
   */
  scope?: string
}

export interface AttachOptions {
  /** How long the slot stays taken if this process dies: 1,000 to 600,000. Work may take longer. Default: 30,000. */
  ttlMs?: number
  /** Ends the context of the work too. Once it is aborted, the timeout of the call is no longer extended. */
  signal?: AbortSignal
}

export interface RunOptions extends Omit<CheckOptions, 'explain'>, AttachOptions {
  /** Names the run, uniquely within its key. While it goes on, another with the same id gets {@link AlreadyRunning}. */
  runId?: string
  /** Is shown to operators with the run. */
  taskId?: string
  /**
   * Set it if your own check has allowed this request. The run then ignores `cost` and the request limits. Behind the middleware
   * it is not needed: a request's first run of the key that costs 1 isn't counted again.
   */
  alreadyCounted?: boolean
}

export function wrong(field: string, problem: string): SluiceError {
  return new SluiceError({ grpc: 'INVALID_ARGUMENT', info: 'VALIDATION_ERROR', message: `${field}: ${problem}` })
}

export function checkText(field: string, text: unknown, min: number, max: number): string {
  if (typeof text !== 'string') throw wrong(field, `is ${text === null ? 'null' : typeof text}, must be a string`)
  const bytes = Buffer.byteLength(text)
  if (bytes < min) throw wrong(field, 'is empty')
  if (bytes > max) throw wrong(field, `has ${bytes} bytes, may have ${max}`)
  if (!text.isWellFormed()) throw wrong(field, 'has half a character: it is not valid UTF-16')
  return text
}

function checkTier(field: string, tier: string): string {
  if (tier === '') return tier
  if (/^=.*\/calendar_/.test(tier)) throw wrong(field, 'only the policy can have calendar windows: add a tier with them, and name it')
  return checkText(field, tier, 0, /^=.*=/.test(tier) ? 256 : 64)
}

export function checkNumber(field: string, n: unknown, min: number, max: number): number {
  if (Number.isInteger(n) && (n as number) >= min && (n as number) <= max) return n as number
  throw wrong(field, `is ${typeof n === 'number' ? n : `of type ${typeof n}`}, must be a whole number from ${min} to ${max}`)
}

/** Returns a key that may be given as text alone. */
export function keyOf(key: string | Key): Key {
  return typeof key === 'string' ? { key } : key
}

/** Returns a text that is equal for keys that share a count. An organization may have the name of an API key. */
export function identityOf({ key, tier }: Key): string {
  return `${tier === '@organization' ? 'o' : 'k'}${key}`
}

/** Returns the requests for a key and those that go with it. Throws an error that names the field that is wrong. */
export function checksOf(key: string, o: CheckOptions): CheckRequest[] {
  const { also } = o
  if (also != null && !Array.isArray(also)) throw wrong('also', 'must be a list')
  if (also && also.length > 7) throw wrong('also', `has ${also.length} keys, may have 7`)
  const checks = [checkOf({ key, tier: o.tier }, o, '')]
  if (o.scope) checks[0]!.scope = o.scope
  also?.map(keyOf).forEach((k, i) => {
    if (checks.some(other => identityOf(other) === identityOf(k))) throw wrong(`also[${i}].key`, 'is there twice')
    checks.push(checkOf(k, o, `also[${i}].`))
  })
  return checks
}

/** Returns the request for one key. Errors put `prefix` before the name of the field. */
function checkOf(k: Key, o: CheckOptions, prefix: string): CheckRequest {
  const meters = checkMeters(prefix + 'meters', k.meters ?? o.meters)
  return {
    key: checkText(prefix + 'key', k.key, 1, 256),
    tier: checkTier(prefix + 'tier', k.tier ?? ''),
    cost: checkCost(prefix + 'cost', k.cost ?? o.cost ?? 1),
    explain: o.explain ?? false,
    meters,
  }
}

/** Returns the requests for the leases of a run, or of a reservation. */
export function runsOf(key: string, o: RunOptions, withoutSlot: boolean, newId: () => string): AcquireRequest[] {
  const runId = checkText('runId', o.runId ?? newId(), 1, 256)
  const taskId = checkText('taskId', o.taskId ?? '', 0, 256)
  const ttlMs = checkTTL(o.ttlMs)
  if (withoutSlot && o.alreadyCounted) throw wrong('alreadyCounted', 'is only for runs, as a reservation always counts')
  return checksOf(key, o.alreadyCounted ? { ...o, cost: 0 } : o).map((c, i) => {
    if (withoutSlot && c.cost === 0 && !c.meters) throw wrong('cost', 'is 0, and there is nothing to reserve')
    const skipsWindows = o.alreadyCounted && (i === 0 || keyOf(o.also![i - 1]!).cost === undefined)
    return { key: c.key, tier: c.tier, runId, taskId, ttlMs, requestCost: skipsWindows ? undefined : c.cost, withoutSlot, meters: c.meters, scope: c.scope }
  })
}

/** Returns the settlement of a run's meters that gives all of them back. */
export function unused({ meters }: AcquireRequest): Meters | undefined {
  return meters && Object.fromEntries(Object.keys(meters).map(name => [name, 0]))
}

export const maxCost = 1_000_000_000

export function checkCost(field: string, units: number): number {
  return checkNumber(field, units, 0, maxCost)
}

/** Rounds a reported cost up. Leaves a value that is no valid cost as it is, for `checkCost` to reject. */
export function wholeUnits(units: number): number {
  return typeof units === 'number' && units > 0 ? Math.ceil(units) : units
}

/** Returns a copy of the meters, or undefined if there are none. An error does not repeat a wrong name: it may be a key. */
export function checkMeters(field: string, meters: Meters | undefined, round = (units: number): number => units): Meters | undefined {
  if (meters === undefined) return undefined
  if (Object.prototype.toString.call(meters) !== '[object Object]') throw wrong(field, 'must be an object, such as { tokens: 2000 }')
  const all = Object.entries(meters).map(([name, units]) => [name, round(units)] as const)
  if (all.length > 8) throw wrong(field, `names ${all.length} meters, may name 8`)
  for (const [name, units] of all) {
    if (!/^[a-z][a-z0-9-]{0,31}$/.test(name)) throw wrong(field, "a meter's name must be a small letter, followed by up to 31 small letters, digits and hyphens")
    if (name === 'requests') throw wrong(field, 'no meter can have the name requests: cost says how many of those a call takes')
    checkCost(`${field}.${name}`, units)
  }
  return all.length > 0 ? Object.freeze(Object.fromEntries(all)) : undefined
}

export function checkTTL(ttlMs = 30_000): number {
  return checkNumber('ttlMs', ttlMs, 1000, 600_000)
}

/** The lease of one of a run's keys. */
export interface Part {
  leaseId: string
  /** What {@link identityOf} returns for the key. Absent if another process has acquired the run. */
  identity?: string
  /** The key has a cost of its own, which {@link Lease.cost} does not replace. */
  keepsCost: boolean
  /** The same for {@link Lease.meters}. */
  keepsMeters: boolean
  /** The settlement that gives back all meters which the lease has reserved. */
  unused?: Meters
  /** Of an organization's lease: one ID for it and the first key's lease. */
  pairedLeaseId?: string
}

/** The groups of ids in the text of a detached run, as in Python. Two commas follow each. */
const groups = [
  { keepsCost: false, keepsMeters: false },
  { keepsCost: true, keepsMeters: false },
  { keepsCost: false, keepsMeters: true },
  { keepsCost: true, keepsMeters: true },
]

/** Returns what {@link Lease.detach} hands to another process. */
export function textOf(parts: Part[]): string {
  const all = withPair(parts)
  const ids = groups.map(g => all.flatMap(p => (isSettledAlike(p, g) ? p.leaseId : [])))
  return ids.join(',,').replace(/,+$/, '')
}

/** Replaces the leases of the first key and its organization with their pair, if they are settled alike. */
function withPair(parts: Part[]): Part[] {
  const paired = parts.find(p => p.pairedLeaseId && isSettledAlike(p, parts[0]!))
  return paired ? [{ ...paired, leaseId: paired.pairedLeaseId! }, ...parts.slice(1).filter(p => p !== paired)] : parts
}

function isSettledAlike(a: Part, b: Pick<Part, 'keepsCost' | 'keepsMeters'>): boolean {
  return a.keepsCost === b.keepsCost && a.keepsMeters === b.keepsMeters
}

/** Reads a result of {@link textOf}. */
export function partsOfText(detached: string): Part[] {
  const texts = checkText('leaseId', detached, 0, 8 * 129 + 6).split(',,')
  return groups.flatMap((g, i) => (texts[i] ? texts[i].split(',') : []).map(id => ({ leaseId: checkText('leaseId', id, 1, 128), ...g })))
}

export function checkRequestId(id = ''): string {
  if (id && (typeof id !== 'string' || !isRequestId(id))) throw wrong('requestId', 'must have 1 to 128 of A-Z, a-z, 0-9, dot, underscore and hyphen')
  return id
}

export function isRequestId(id: string): boolean {
  return /^[A-Za-z0-9._-]{1,128}$/.test(id)
}

/** Returns the addresses in a target. Throws an error that says what to write in place of one that could never be reached. */
export function targetsOf(target: string): string[] {
  if (typeof target !== 'string') throw wrong('target', `is ${target === undefined ? 'undefined' : 'no text'}: write host:port, and commas between several`)
  const all = target
    .split(/[,\n]/)
    .map(t => t.trim().replace(/^dns:\/\/\//, ''))
    .filter(t => t)
  if (all.length === 0) throw wrong('target', 'is empty: write host:port, such as 127.0.0.1:7070')
  for (const t of all) {
    const port = /^(?:[\w.-]+|\[[0-9a-fA-F:.]+\]):(\d{1,5})$/.exec(t)?.[1]
    if (port === undefined || Number(port) < 1 || Number(port) > 65_535) {
      const shown = t.replace(/^.*@/, '...@').replace(/\?.*$/, '?...') // without a password
      throw wrong('target', `${JSON.stringify(shown)} is not host:port: write one such as 127.0.0.1:7070, without a scheme or path`)
    }
  }
  return [...new Set(all)]
}

/** Throws an error if something else is given for a client, such as its address. */
export function checkLimiter(limiter: { check: unknown } | undefined): void {
  if (typeof limiter?.check !== 'function') throw wrong('limiter', "is no client: give one such as new Sluice('127.0.0.1:7070')")
}

/** Throws an error that names the option that is wrong. */
export function checkOptions(o: SluiceOptions): void {
  if (o.fail !== undefined && o.fail !== 'open' && o.fail !== 'closed') throw wrong('fail', `is ${String(o.fail)}, must be open or closed`)
  if (o.targetOnly !== undefined && typeof o.targetOnly !== 'boolean') throw wrong('targetOnly', 'must be true or false')
  checkNumber('timeoutMs', o.timeoutMs ?? 50, 1, 600_000)
  const files = { 'tls.ca': o.tls?.ca, 'tls.cert': o.tls?.cert, 'tls.key': o.tls?.key, tokenFile: o.tokenFile }
  for (const [field, path] of Object.entries(files)) {
    try {
      if (path !== undefined) readFileSync(path)
    } catch (error) {
      throw wrong(field, (error as Error).message)
    }
  }
  if (o.tokenFile) firstToken(readFileSync(o.tokenFile, 'utf8'))
  if (!o.tls?.cert !== !o.tls?.key) throw wrong('tls', 'has only one of cert and key')
}

/**
 * Returns the first token of a file that has one a line. Quotes around a line and comments do not count. Throws an error
 * if it cannot be sent.
 */
export function firstToken(text: string): string {
  for (const line of text.replace(/^\uFEFF/, '').split(/\r?\n/)) {
    const token = line
      .replace(/(^|\s)#.*$/, '')
      .trim()
      .replace(/^(["'])(.*)\1$/, '$2')
    if (/[^ -~]/.test(token)) throw wrong('tokenFile', 'its first token has a character that is not printable ASCII: save the file as UTF-8, or make another token')
    if (token) return token
  }
  return ''
}
