// Real nodes on loopback, from the binary that SLUICE_BINARY names.
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type AddressInfo, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { TestContext } from 'node:test'
import type { Express } from 'express'
import { Sluice, type SluiceOptions } from '@overten/sluice'

const usualPolicy = `
tiers:
  free: {windows: [{limit: 10, per: 1m}], concurrent: 2}
  many: {windows: [{limit: 1000000, per: 1m}], concurrent: 10}
default_tier: free
call_limits: {}
`

/** Waits until a condition holds. Throws after 30 seconds. */
export async function until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  for (const end = performance.now() + 30_000; !(await condition()); await sleep(20)) {
    if (performance.now() > end) throw new Error(`after 30 s there is still not: ${what}`)
  }
}

/**
 * Returns a client that has asked for these keys. So after a start, or a change of the cluster, they have their node again. It
 * waits long for an answer, as the machine of a test may be busy: what counts is that each call is decided.
 */
export async function connect(t: TestContext, target: string, options: SluiceOptions = {}, keys = ['key']): Promise<Sluice> {
  const limiter = new Sluice(target, { log: { info() {}, warn() {} }, timeoutMs: 2000, ...options })
  t.after(() => limiter.close())
  await limiter.ready()
  const ask = () => Promise.all(keys.map(key => limiter.check(key, { cost: 0 })))
  await until('all keys have their node', () => ask().then(all => all.every(d => d.decided), () => false))
  return limiter
}

/** Runs a program of the examples until the test ends. It waits as long for an answer as a client of connect. */
export function runExample(t: TestContext, name: string, env: Record<string, string>): void {
  const source = readFileSync(new URL(`../examples/${name}.ts`, import.meta.url), 'utf8')
  const patient = source.replace(/(new Sluice\(.*)\)/, '$1, { timeoutMs: 2000 })')
  const app = spawn(process.execPath, ['--input-type=module-typescript', '--eval', patient], { env, stdio: 'inherit' })
  t.after(() => app.kill())
}

/** Serves an app until the test ends. Returns its URL. */
export async function listen(t: TestContext, app: Express): Promise<string> {
  const server = app.listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/**
 * Returns a port that nothing else takes before the caller uses it. It is below the range from which the system assigns ports. Test
 * files run in parallel, so each port belongs to the process that listens on the port before it.
 */
export async function freePort(): Promise<number> {
  for (let port = 10_101; port < 11_000; port += 2) {
    const claim = await tryListen(port - 1)
    const probe = claim && (await tryListen(port))
    if (probe) return new Promise(resolve => probe.close(() => resolve(port)))
  }
  throw new Error('no port from 10100 to 10999 is free')
}

function tryListen(port: number): Promise<Server | undefined> {
  const server = createServer().unref().listen(port, '127.0.0.1')
  return once(server, 'listening').then(() => server, () => undefined)
}

let clusters = 0

/** A cluster, whose nodes have IP addresses of their own. They end with the test. */
export class Cluster {
  readonly target: string
  readonly hosts: string[]
  private readonly folder = mkdtempSync(join(tmpdir(), 'sluice-nodes-'))
  private readonly nodes: (ChildProcess | undefined)[] = []
  private readonly flags: string[]

  private constructor(size: number, flags: string[], policy: string) {
    this.flags = flags
    const net = `127.${64 + (process.pid % 64)}.${(process.pid >> 6) % 256}`
    const first = 1 + 8 * clusters++
    this.hosts = Array.from({ length: size }, (_, i) => `${net}.${first + i}`)
    this.target = this.hosts.map(h => `${h}:7070`).join(',')
    writeFileSync(join(this.folder, 'policy.yaml'), policy)
    writeFileSync(join(this.folder, 'key'), 'the secret of a test\n')
  }

  /** Starts nodes and waits until they are ready. */
  static async start(t: TestContext, size = 3, flags: string[] = [], policy = usualPolicy): Promise<Cluster> {
    const cluster = new Cluster(size, flags, policy)
    t.after(() => cluster.end())
    await cluster.startAll()
    return cluster
  }

  async startAll(): Promise<void> {
    this.hosts.forEach((_, i) => this.startNode(i))
    for (const i of this.hosts.keys()) await this.untilReady(i)
  }

  startNode(i: number): void {
    const host = this.hosts[i]!
    const log = openSync(join(this.folder, `${i}.log`), 'a')
    const ports = { '--grpc': 7070, '--http': 7080, '--peer': 7071, '--gossip': 7946, '--admin': 7090 }
    const addresses = Object.entries(ports).flatMap(([flag, port]) => [flag, `${host}:${port}`])
    const files = ['--policy', join(this.folder, 'policy.yaml'), '--key-file', join(this.folder, 'key')]
    const join_ = this.hosts.length > 1 ? ['--join', this.hosts.map(h => `${h}:7946`).join(',')] : []
    this.nodes[i] = spawn(process.env.SLUICE_BINARY!, ['serve', '--name', `node-${i}`, ...addresses, ...files, ...join_, ...this.flags], {
      stdio: ['ignore', log, log],
    })
  }

  async untilReady(i: number): Promise<void> {
    try {
      await until(`node ${i} is ready`, async () => {
        const answer = await fetch(`http://${this.hosts[i]}:7090/readyz`, { signal: AbortSignal.timeout(1000) }).catch(() => undefined)
        return answer?.status === 200
      })
    } catch (error) {
      throw new Error(readFileSync(join(this.folder, `${i}.log`), 'utf8').slice(-4000), { cause: error })
    }
  }

  /** Returns the sum of a counter over the nodes that run, or over some of them. */
  async count(metric: RegExp, hosts = this.hosts.filter((_, i) => this.nodes[i])): Promise<number> {
    const pages = await Promise.all(hosts.map(async host => (await fetch(`http://${host}:7090/metrics`)).text()))
    const lines = pages.flatMap(page => page.split('\n')).filter(line => !line.startsWith('#') && metric.test(line))
    return lines.reduce((sum, line) => sum + Number(line.split(' ').pop()), 0)
  }

  /** Sends a signal. SIGSTOP makes a node hang until SIGCONT. */
  signal(i: number, signal: NodeJS.Signals): void {
    const node = this.nodes[i]!
    if (node.kill(signal) && signal === 'SIGSTOP') waitUntilStopped(node.pid!)
  }

  /** Ends a node and waits for it. */
  async stop(i: number, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const node = this.nodes[i]!
    if (node.exitCode !== null || node.signalCode !== null) return
    const exit = once(node, 'exit')
    node.kill(signal)
    await exit
  }

  private async end(): Promise<void> {
    await Promise.all(this.hosts.map((_, i) => this.stop(i, 'SIGKILL')))
    rmSync(this.folder, { recursive: true })
  }
}

/** Blocks until all threads of a process have stopped. They can still serve calls just after SIGSTOP is sent. Needs Linux's /proc. */
function waitUntilStopped(pid: number): void {
  const threads = `/proc/${pid}/task`
  const isRunning = (thread: string) => /\) [RSD] /.test(readFileSync(`${threads}/${thread}/stat`, 'utf8'))
  const pause = new Int32Array(new SharedArrayBuffer(4))
  while (existsSync(threads) && readdirSync(threads).some(isRunning)) Atomics.wait(pause, 0, 0, 1)
}
