// What all Node.js applications of the suite do.
const { existsSync, writeFileSync } = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')
const { Sluice } = require('@overten/sluice')

const limiter = new Sluice(process.env.SLUICE ?? '127.0.0.1:7070', { timeoutMs: 10_000, fail: process.env.FAIL })

/** Holds a slot until the test ends the run. */
function run(key) {
  return limiter.run(key, { ttlMs: 6000 }, async () => {
    writeFileSync(`${process.env.FOLDER}/${key}.began`, '')
    while (!existsSync(`${process.env.FOLDER}/${key}.end`)) await sleep(20)
  })
}

/** Returns the status of a route. */
async function statusOf(path, key) {
  try {
    await (path === '/run' ? run(key) : limiter.require(key))
    return 200
  } catch (error) {
    if (error.status !== 429) console.error(error.message)
    return error.status ?? 500
  }
}

module.exports = { limiter, run, statusOf }
