// The contract's headers are on every answer, however a route makes it.
import assert from 'node:assert/strict'
import { get, type IncomingMessage } from 'node:http'
import { test } from 'node:test'
import compress from '@fastify/compress'
import fastifyCors from '@fastify/cors'
import compression from 'compression'
import cors from 'cors'
import express from 'express'
import fastify from 'fastify'
import { FakeSluice, limitErrors, limitUsage, rateLimit } from '@overten/sluice'
import * as plugin from '@overten/sluice/fastify'
import { listen } from './nodes.ts'

const key = (request: { headers: Record<string, unknown> }) => request.headers['x-api-key'] as string | undefined
const download = { 'Content-Length': '5000', 'Content-Encoding': 'br', 'Content-Disposition': 'attachment' }

function limiterThatDenies(): FakeSluice {
  const limiter = new FakeSluice({ limit: 100 })
  limiter.deny('denied', 17_000)
  return limiter
}

async function expectHeaders(url: string): Promise<void> {
  const ask = (path: string, key = 'key') => fetch(url + path, { headers: { 'X-Api-Key': key, Origin: 'https://app.example' } })
  let remaining = 100
  for (const [path, status] of [['/text', 200], ['/raw', 200], ['/throws', 500], ['/missing', 404]] as const) {
    const response = await ask(path)
    await response.text()
    assert.deepEqual([response.status, response.headers.get('X-RateLimit-Remaining')], [status, String(--remaining)], path)
    assert.ok(response.headers.has('X-Request-Id'), path)
  }
  for (const [path, key] of [['/text', 'denied'], ['/download', 'key'], ['/skipped', 'key']] as const) {
    const response = await ask(path, key)
    const names = ['Retry-After', 'X-RateLimit-Remaining', 'Content-Disposition', 'Access-Control-Allow-Origin']
    assert.deepEqual([response.status, ...names.map(name => response.headers.get(name))], [429, '17', '0', null, '*'], path)
    assert.ok(response.headers.has('X-Request-Id'), path)
    assert.match(await response.text(), /"rate_limit_exceeded"/, path)
  }
  const preflight = await fetch(url + '/text', { method: 'OPTIONS', headers: { Origin: 'https://app.example', 'Access-Control-Request-Method': 'GET' } })
  assert.equal(preflight.status, 204)
}

test('answers of Express, behind CORS and compression', async t => {
  const limiter = limiterThatDenies()
  const app = express().set('env', 'test')
  app.use(cors(), compression({ threshold: 0 }), rateLimit(limiter, { key, skip: request => request.url === '/skipped' }))
  app.get('/text', (_request, response) => void response.send('ok'))
  app.get('/raw', (_request, response) => void response.writeHead(200, { 'Content-Type': 'text/event-stream' }).end('data: ok\n\n'))
  app.get('/throws', () => assert.fail('a bug'))
  app.get(['/download', '/skipped'], async (_request, response) => {
    response.set(download)
    await limiter.require('denied')
  })
  app.use(limitErrors)
  await expectHeaders(await listen(t, app))
})

test('answers of Fastify, behind CORS and compression', async t => {
  const limiter = limiterThatDenies()
  const app = fastify()
  t.after(() => app.close())
  app.setErrorHandler(plugin.limitErrors)
  await app.register(fastifyCors)
  await app.register(compress, { threshold: 0 })
  await app.register(plugin.rateLimit, { limiter, key, skip: request => request.url === '/skipped' })
  app.get('/text', () => 'ok')
  app.get('/raw', (_request, reply) => void reply.hijack().raw.writeHead(200, { 'Content-Type': 'text/event-stream' }).end('data: ok\n\n'))
  app.get('/throws', () => assert.fail('a bug'))
  for (const path of ['/download', '/skipped']) {
    app.get(path, async (_request, reply) => {
      reply.headers(download)
      await limiter.require('denied')
    })
  }
  await expectHeaders(await app.listen({ port: 0, host: '127.0.0.1' }))
})

test('of two limiters the headers show the one that refuses, or has the least left', async t => {
  const servers = {
    express: (limiters: FakeSluice[]) => listen(t, express().use(...limiters.map(l => rateLimit(l, { key })), (_request, response) => void response.send('ok'))),
    fastify: async (limiters: FakeSluice[]) => {
      const app = fastify()
      t.after(() => app.close())
      for (const limiter of limiters) await app.register(plugin.rateLimit, { limiter, key })
      return app.get('/', () => 'ok').listen({ port: 0, host: '127.0.0.1' })
    },
  }
  for (const [name, serve] of Object.entries(servers)) {
    for (const limits of [[2, 100], [100, 2]]) {
      const limiters = limits.map(limit => new FakeSluice({ limit }))
      const url = await serve(limiters)
      const ask = async () => {
        const { status, headers } = await fetch(url, { headers: { 'X-Api-Key': 'key' } })
        return `${status}: ${headers.get('X-RateLimit-Remaining')} of ${headers.get('X-RateLimit-Limit')}`
      }
      assert.equal(await ask(), '200: 1 of 2', name)
      limiters[1]!.deny('key', 1000)
      assert.equal(await ask(), `429: 0 of ${limits[1]}`, name)
    }
  }
})

test('only a wait above 120 seconds has X-Should-Retry', async t => {
  const limiter = new FakeSluice()
  const app = express()
  app.get('/', rateLimit(limiter, { key }))
  app.get('/usage', (_request, response) => limitUsage(limiter, response, { key: 'k', body: {} }, () => undefined))
  const url = await listen(t, app.use(limitErrors))
  const other = fastify()
  await other.register(plugin.rateLimit, { limiter, key })
  t.after(() => other.close())
  const urls = [url, url + '/usage', await other.listen({ port: 0, host: '127.0.0.1' })]
  for (const [waitMs, ...expected] of [[120_000, '120', null], [120_001, '121', 'false']] as const) {
    limiter.deny('k', waitMs)
    for (const url of urls) {
      const response = await fetch(url, { headers: { 'X-Api-Key': 'k' } })
      await response.text()
      assert.deepEqual([response.headers.get('Retry-After'), response.headers.get('X-Should-Retry')], expected, url)
    }
  }
})

test('headers follow informational responses, and stay exposed', async t => {
  const app = express().use(cors({ exposedHeaders: 'X-RateLimit-Remaining' }), rateLimit(limiterThatDenies(), { key }))
  app.get('/', (_request, response) => {
    response.writeContinue()
    response.writeEarlyHints({ link: '</a.css>; rel=preload' })
    response.end()
  })
  const url = await listen(t, app)
  const response = await new Promise<IncomingMessage>((resolve, reject) => get(url, { headers: { 'X-Api-Key': 'k' } }, resolve).on('error', reject))
  const { headers } = response.resume()
  assert.deepEqual([headers['x-ratelimit-remaining'], headers['access-control-expose-headers']], ['99', 'X-RateLimit-Remaining'])
})
