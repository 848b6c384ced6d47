// The handshake of a WebSocket counts as a request.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { test, type TestContext } from 'node:test'
import websocket from '@fastify/websocket'
import express from 'express'
import fastify from 'fastify'
import { WebSocket, WebSocketServer } from 'ws'
import { bearer, FakeSluice, limitUpgrades, type Sluice } from '@overten/sluice'
import { rateLimit } from '@overten/sluice/fastify'

/** Returns the status of a handshake, with the code and the wait of an error. */
function shake(url: string, key?: string): Promise<string> {
  const socket = new WebSocket(url, { headers: key ? { 'X-Api-Key': key } : {} })
  return new Promise((resolve, reject) => {
    socket.on('error', reject)
    socket.on('open', () => (socket.close(), resolve('101')))
    socket.on('unexpected-response', (_, response) => {
      text(response).then(body => resolve(`${response.statusCode} ${(JSON.parse(body) as { error: string }).error} ${response.headers['retry-after'] ?? '-'}`), reject)
    })
  })
}

async function withExpress(t: TestContext, limiter: Sluice, key = bearer()): Promise<string> {
  const sockets = new WebSocketServer({ noServer: true })
  const server = createServer(express()).listen(0, '127.0.0.1')
  server.on('upgrade', limitUpgrades(limiter, { key }, (request, socket, head) => sockets.handleUpgrade(request, socket, head, () => {})))
  t.after(() => server.close())
  await once(server, 'listening')
  return `ws://127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function withFastify(t: TestContext, limiter: Sluice): Promise<string> {
  const app = fastify()
  await app.register(websocket)
  await app.register(rateLimit, { limiter, key: bearer() })
  t.after(() => app.close())
  return app.get('/', { websocket: true }, () => {}).listen({ port: 0, host: '127.0.0.1' })
}

for (const serve of [withExpress, withFastify]) {
  test(`${serve.name}: a handshake counts as a request`, async t => {
    const url = await serve(t, new FakeSluice({ limit: 1 }))
    assert.deepEqual([await shake(url), await shake(url, 'a'), await shake(url, 'a')], ['401 invalid_api_key -', '101', '429 rate_limit_exceeded 60'])
  })
}

test('a key function that throws rejects the handshake', async t => {
  const warnings: string[] = []
  const limiter = new FakeSluice({ log: { info() {}, warn: message => void warnings.push(message) } })
  const url = await withExpress(t, limiter, () => {
    throw new TypeError('secret')
  })
  assert.equal(await shake(url, 'a'), '500 internal_error -')
  assert.match(warnings.join(), /threw TypeError, so/)
})
