// Keeps one caller's response from reaching another caller through an HTTP cache.
import type { IncomingHttpHeaders, OutgoingHttpHeader, ServerResponse } from 'node:http'

const keyHeaders = ['Authorization', 'X-Api-Key']

/** Reports whether a request is counted by anything but its address, or has anything in the place of a key. */
export function needsPrivacy(keys: string[], received: IncomingHttpHeaders): boolean {
  return !keys.every(key => key.startsWith('ip:')) || Boolean(received.authorization) || Boolean(received['x-api-key'])
}

/** Keeps a response out of shared caches. The headers of a 304 replace those that the client has stored, so a 304 gets no new ones. */
export function makePrivate(response: ServerResponse, status: number): void {
  for (const name of response.getHeaderNames()) {
    // Some CDNs and proxies obey these headers instead of Cache-Control.
    if (/(-cache|^surrogate|^edge)-control$/.test(name)) response.setHeader(name, 'no-store')
    else if (name === 'x-accel-expires') response.setHeader(name, '0')
  }
  const directives = elementsOf(response.getHeader('Cache-Control'))
  if ((directives.length > 0 || status !== 304) && directives.join() !== 'no-store') {
    // With a list of headers, private would let caches share the others.
    const kept = directives.filter(directive => !/^(public|s-maxage|private)\s*(=|$)/i.test(directive))
    response.setHeader('Cache-Control', ['private', ...kept].join(', '))
  }
  const vary = elementsOf(response.getHeader('Vary'))
  if (vary.length > 0 || status !== 304) {
    const missing = keyHeaders.filter(name => !vary.some(listed => listed === '*' || listed.toLowerCase() === name.toLowerCase()))
    response.setHeader('Vary', [...vary, ...missing].join(', '))
  }
}

/** Splits a header's list. A quoted comma separates nothing. */
function elementsOf(header: OutgoingHttpHeader | undefined): string[] {
  if (header === undefined) return []
  const elements = String(header).match(/(?:[^,"]|"(?:[^"\\]|\\.)*"?)+/g) ?? []
  return elements.map(element => element.trim()).filter(Boolean)
}
