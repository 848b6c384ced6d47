// Serves the Express application from inside a test, with fake timers. Jest must end without anyone closing the client.
const { existsSync } = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')
const { limiter } = require('./common')

test('checks at the same time are decided', async () => {
  const decisions = await Promise.all([1, 2, 3].map(i => limiter.check(`jest-${process.env.PORT}-${i}`)))
  expect(decisions.map(decision => decision.remaining)).toEqual([4, 4, 4])
})

test('the server closes', async () => {
  const server = require('./server').listen()
  while (!existsSync(`${process.env.FOLDER}/stop`)) await sleep(20)
  expect(await new Promise(resolve => server.close(resolve))).toBeUndefined()
})
