// A process that holds both slots of a key until it is ended: by a signal, process.exit, or an error that nobody catches.
import { Sluice } from '@overten/sluice'

const [, , target, way] = process.argv
const limiter = new Sluice(target!, { timeoutMs: 2000 })
await limiter.ready()
await limiter.acquire('key', { ttlMs: 600_000 })
await limiter.acquire('key', { ttlMs: 600_000 })
process.once('message', () => {
  if (way === 'exit') process.exit(3)
  throw new Error('nobody catches this')
})
process.send!('holds')
