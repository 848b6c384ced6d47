// Node.js gives a WebSocket handshake to the server's `upgrade` listeners, so it never reaches an Express middleware.
import { STATUS_CODES, type IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import { refusalOfError, type Refusal } from './contract.js'
import { withCount } from './counted.js'
import { bodyOf, decide, type LimitOptions, type Verdict } from './http.js'
import { checkLimiter } from './options.js'
import type { Sluice } from './sluice.js'

export type UpgradeListener = (request: IncomingMessage, socket: Duplex, head: Buffer) => void

/**
 * Returns a listener for a server's `upgrade` event. It counts each handshake as a request, and calls `accept` for those that
 * the limiter allows. The others get the middleware's error response.
 *
 *     server.on('upgrade', limitUpgrades(limiter, { key: bearer('sk_live_') }, accept))
 */
export function limitUpgrades(limiter: Sluice, options: Omit<LimitOptions<IncomingMessage, never>, 'handler'>, accept: UpgradeListener): UpgradeListener {
  checkLimiter(limiter)
  const failure = (error: unknown): Verdict => {
    // The error's message may have the key.
    limiter.log.warn(`sluice: the option key or skip of limitUpgrades threw ${error instanceof Error ? error.name : typeof error}, so a handshake got 500`)
    const refusal = refusalOfError(error)
    return { headers: refusal.headers, refusal }
  }
  return (request, socket, head) => {
    const destroy = () => socket.destroy()
    socket.on('error', destroy) // the server has removed its own listener, and an error without one ends the process
    void decide(limiter, options, request, request.headers)
      .catch(failure)
      .then(verdict => {
        if (socket.destroyed) return
        if (verdict?.refusal) return void socket.end(responseOf(verdict.refusal, verdict.headers), destroy)
        withCount(verdict?.count, () => accept(request, socket, head))
      })
  }
}

function responseOf(refusal: Refusal, headers: Record<string, string>): Buffer {
  const body = bodyOf(refusal)
  const fields = Object.entries({ ...headers, 'Content-Length': body.length, Connection: 'close' }).map(([name, value]) => `${name}: ${value}\r\n`)
  return Buffer.concat([Buffer.from(`HTTP/1.1 ${refusal.status} ${STATUS_CODES[refusal.status]}\r\n${fields.join('')}\r\n`), body])
}
