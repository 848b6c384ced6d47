// A process that holds both slots of a key until it is ended. Its second argument says how it treats signals and messages.
import { Sluice } from '@overten/sluice'
import { onExit } from 'signal-exit'

const [, , target, way] = process.argv
const limiter = new Sluice(target!, { timeoutMs: 2000 })

/** Exits with 5 after a call that needs the client's thread. */
function shutDown(): void {
  void limiter.require('key', { cost: 0 }).then(() => process.exit(5))
}

if (way === 'once') process.once('SIGTERM', shutDown)
if (way === 'signal-exit') onExit(() => {})
if (way === 'raiseLater') process.once('SIGTERM', () => setImmediate(() => process.kill(process.pid, 'SIGTERM')))
await limiter.ready()
const leases = [await limiter.acquire('key', { ttlMs: 600_000 }), await limiter.acquire('key', { ttlMs: 600_000 })]
if (way === 'prependOnce') process.prependOnceListener('SIGTERM', shutDown)
process.once('message', () => {
  if (way === 'exit') process.exit(3)
  throw new Error('nobody catches this')
})
if (way === 'busy') await Promise.all(leases.map(lease => lease.release()))
if (way === 'emit') process.emit('SIGTERM')
process.send!('ready')
if (way === 'busy') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
