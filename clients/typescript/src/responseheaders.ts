// Combines the headers of a request's limiters with each other, and with the application's.
import type { OutgoingHttpHeader, OutgoingHttpHeaders, ServerResponse } from 'node:http'
import { makePrivate } from './caching.js'

/** The headers of one limiter that has allowed a request. */
export interface Shown {
  headers: Record<string, string>
  /** The suffixes of the headers that report a shadow tier's limit, such as '' or '-Tokens'. */
  shadow?: string[]
  /** The request passes with an API key, so shared caches must not store its response. */
  isPrivate?: boolean
}

type GivenHeaders = OutgoingHttpHeaders | OutgoingHttpHeader[]

const plainNames = ['x-ratelimit-limit', 'x-ratelimit-remaining', 'x-ratelimit-reset']
const stateKey = Symbol('sluice.headers')

type Limited = ServerResponse & { [stateKey]?: ResponseHeaders }

/** Returns what all limiters of a request share. */
export function responseHeaders(response: Limited): ResponseHeaders {
  return (response[stateKey] ??= new ResponseHeaders(response))
}

/** Notes that the response is an error of this package, and not the application's. */
export function noteRefusal(response: Limited): void {
  if (response[stateKey]) response[stateKey].isRefused = true
}

/** Sets headers at once, so that routes can read them, and reviews them when the response begins. */
class ResponseHeaders {
  isRefused = false
  private readonly limiters: Shown[] = []
  /** The headers that have a limiter's value, by their names in lower case, each with the application's value that it replaced. */
  private readonly ours = new Map<string, OutgoingHttpHeader | undefined>()
  private readonly setHeader: ServerResponse['setHeader']

  constructor(private readonly response: ServerResponse) {
    // Comparing values wouldn't show who has set a header, because an old limiter often has the same limit.
    this.setHeader = response.setHeader.bind(response)
    response.setHeader = (name, value) => {
      const result = this.setHeader(name, value)
      this.ours.delete(name.toLowerCase())
      return result
    }
    beforeHead(response, status => this.complete(status))
  }

  /** Sets a limiter's headers. For the tier's windows, and for each meter by itself, those of a tighter limiter stay. */
  add(shown: Shown): void {
    this.limiters.push(shown)
    const changes = Object.entries(shown.headers).filter(([name]) => this.replaces(shown, name))
    for (const [name, value] of changes) {
      const lower = name.toLowerCase()
      if (!this.ours.has(lower)) this.ours.set(lower, this.response.getHeader(name))
      this.setHeader(name, value)
    }
  }

  /** Replaces the numbers of a limiter that was added. */
  correct(shown: Shown, headers: Record<string, string>): void {
    shown.headers = headers
    for (const name of Object.keys(headers)) {
      if (this.ours.has(name.toLowerCase()) && this.response.hasHeader(name)) this.setHeader(name, this.tightest(name).headers[name]!)
    }
  }

  private replaces(shown: Shown, name: string): boolean {
    if (!this.response.hasHeader(name)) return true
    if (this.ours.has(name.toLowerCase())) return this.tightest(name) === shown
    const suffix = suffixOf(name)
    return !shown.shadow?.includes(suffix) && !isLooser(shown.headers, this.response.getHeaders(), suffix)
  }

  /** Returns the limiter whose value of a header is sent. An enforced limit is tighter than a shadow tier's. */
  private tightest(name: string): Shown {
    const suffix = suffixOf(name)
    const isShadow = (shown: Shown) => Boolean(shown.shadow?.includes(suffix))
    return this.limiters
      .filter(shown => name in shown.headers)
      .reduce((a, b) => ((isShadow(a) === isShadow(b) ? isLooser(b.headers, a.headers, suffix) : isShadow(b)) ? a : b))
  }

  private complete(status: number): void {
    if (status === 429 && !this.isRefused) this.withdraw(name => plainNames.includes(name) || (suffixOf(name) !== '' && this.ours.get(name) !== undefined))
    else if (this.hidesOldLimiter()) this.withdraw(name => plainNames.includes(name))
    if (this.limiters.some(shown => shown.isPrivate)) makePrivate(this.response, status)
  }

  /** Reports whether a dry run's numbers are mixed with the application's. */
  private hidesOldLimiter(): boolean {
    const isMixed = plainNames.some(name => this.ours.has(name)) && plainNames.some(name => !this.ours.has(name) && this.response.hasHeader(name))
    return isMixed && Boolean(this.tightest('X-RateLimit-Limit').shadow?.includes(''))
  }

  /** Gives headers the application's values back, or removes them if it had none. */
  private withdraw(matches: (name: string) => boolean): void {
    for (const [name, replaced] of this.ours) {
      if (!matches(name)) continue
      if (replaced === undefined) this.response.removeHeader(name)
      else this.setHeader(name, replaced)
    }
  }
}

/** Returns the part of a header's name that names a meter, such as `-Tokens`, or ''. */
function suffixOf(name: string): string {
  return /^X-RateLimit-[a-z]+(-.+)$/i.exec(name)?.[1] ?? ''
}

/** Reports whether the headers `a` say that more is left than `b` do, or as much with an earlier reset. */
function isLooser(a: OutgoingHttpHeaders, b: OutgoingHttpHeaders, suffix: string): boolean {
  const read = (headers: OutgoingHttpHeaders, name: string) => Number(headers[name] ?? headers[name.toLowerCase()] ?? Infinity)
  const [remaining, reset] = [`X-RateLimit-Remaining${suffix}`, `X-RateLimit-Reset${suffix}`]
  const more = read(a, remaining) - read(b, remaining)
  return more > 0 || (more === 0 && read(a, reset) < read(b, reset))
}

/** Calls `listener` when the response begins, which is when the route can no longer change its headers. */
function beforeHead(response: ServerResponse, listener: (status: number) => void): void {
  const writeHead = response.writeHead.bind(response)
  response.writeHead = (status: number, second?: string | GivenHeaders, third?: GivenHeaders) => {
    if (response.headersSent) return writeHead(status) // throws the usual error
    setGiven(response, typeof second === 'string' ? third : (third ?? second))
    listener(status)
    return typeof second === 'string' ? writeHead(status, second) : writeHead(status)
  }
}

/** Sets the headers that were passed to `writeHead`: an object, a list of pairs, or a list of names and values in turn. */
function setGiven(response: ServerResponse, given: GivenHeaders | undefined): void {
  if (!Array.isArray(given)) {
    for (const [name, value] of Object.entries(given ?? {})) if (name && value !== undefined) response.setHeader(name, value)
    return
  }
  const list = (Array.isArray(given[0]) ? given.flat() : given) as string[]
  for (let i = 0; i < list.length; i += 2) response.removeHeader(list[i]!)
  for (let i = 0; i < list.length; i += 2) response.appendHeader(list[i]!, list[i + 1]!)
}
