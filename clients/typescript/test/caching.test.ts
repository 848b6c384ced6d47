// A response to a request with an API key is private, however a route sets its headers.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import compression from 'compression'
import express from 'express'
import fastify from 'fastify'
import { FakeSluice, rateLimit } from '@overten/sluice'
import * as plugin from '@overten/sluice/fastify'
import { listen } from './nodes.ts'

interface Case {
  name: string
  keys: string[]
  status: number
  sent: [string, string][]
  headers: Record<string, string | null>
}
const { caching } = JSON.parse(readFileSync(process.env.SLUICE_CASES ?? 'cases.json', 'utf8')) as { caching: Case[] }

const caseOf = (request: { headers: Record<string, unknown> }) => caching[Number(request.headers['x-case'])]!
const key = (request: { headers: Record<string, unknown> }) => caseOf(request).keys
const objectOf = (c: Case) => Object.fromEntries(new Headers(c.sent))

async function expectCases(url: string): Promise<void> {
  for (const [i, c] of caching.entries()) {
    const response = await fetch(url, { headers: { 'X-Case': String(i) } })
    await response.text()
    const got = Object.fromEntries(Object.keys(c.headers).map(name => [name, response.headers.get(name)]))
    assert.deepEqual([response.status, got], [c.status, c.headers], `${url}: ${c.name}`)
  }
}

test('private responses of Express', async t => {
  const app = express().use(rateLimit(new FakeSluice({ limit: 1000 }), { key }))
  app.get('/set', (request, response) => void response.status(caseOf(request).status).set(objectOf(caseOf(request))).end())
  app.get('/object', (request, response) => void response.writeHead(caseOf(request).status, objectOf(caseOf(request))).end())
  app.get('/list', (request, response) => void response.writeHead(caseOf(request).status, 'Fine', caseOf(request).sent.flat()).end())
  app.get('/compressed', compression({ threshold: 0 }), (_request, response) => void response.send('export'))
  app.get('/cookies', (_request, response) => void response.writeHead(200, 'Fine', ['Set-Cookie', 'a=1', 'Set-Cookie', 'b=2']).end())
  const url = await listen(t, app)
  for (const path of ['/set', '/object', '/list']) await expectCases(url + path)

  const first = { headers: { 'X-Case': '0' } }
  assert.equal((await fetch(url + '/compressed', first)).headers.get('Vary'), 'Accept-Encoding, Authorization, X-Api-Key')
  const cookies = await fetch(url + '/cookies', first)
  assert.deepEqual([cookies.statusText, cookies.headers.getSetCookie()], ['Fine', ['a=1', 'b=2']])
})

test('private responses of Fastify', async t => {
  const app = fastify()
  t.after(() => app.close())
  await app.register(plugin.rateLimit, { limiter: new FakeSluice({ limit: 1000 }), key })
  app.get('/', (request, reply) => reply.code(caseOf(request).status).headers(objectOf(caseOf(request))).send())
  await expectCases(await app.listen({ host: '127.0.0.1', port: 0 }))
  assert.equal((await app.inject({ url: '/', headers: { 'X-Case': '0' } })).headers['cache-control'], 'private')
})

test('a response to credentials is private under an address limit', async t => {
  const app = express().use(rateLimit(new FakeSluice({ limit: 1000 }), { key: () => 'ip:192.0.2.1' }))
  app.get('/', (_request, response) => void response.set('Cache-Control', 'public').end())
  const url = await listen(t, app)
  for (const name of ['Authorization', 'X-Api-Key']) {
    assert.equal((await fetch(url, { headers: { [name]: 'anything' } })).headers.get('Cache-Control'), 'private')
  }
})
