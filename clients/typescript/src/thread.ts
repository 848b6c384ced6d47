// Starts the client's own thread and speaks to it.
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setImmediate } from 'node:timers'
import { getCACertificates } from 'node:tls'
import { Worker } from 'node:worker_threads'
import { closed, unsettledMessage, type Failure } from './errors.js'
import { cancelAtExit, runAtExit, runsAtExit } from './exit.js'
import { packCheck, packTerms, unpackResults } from './packing.js'
import type { Call, Calls, Events, FromThread, Packed, Result } from './protocol.js'
import type { WorkerData } from './sluice-worker.js'

/** How long the process waits at its end until slots are free. */
const exitWaitMs = 1000

/** How much longer the thread may take to report what stays unsettled. */
const exitReportMs = 250

/** An application's tests may replace the global, or the module's export, with a fake that never fires. */
const nextTurn = setImmediate

/** A bundler leaves this file out. Its name is one that no file of the application has. */
const workerFile = 'sluice-worker.js'

const leaseCalls = new Set<keyof Calls>(['attach', 'giveUp', 'release'])

export class Thread {
  private worker: Worker | undefined
  private readonly waiting = new Map<number, (result: Result<keyof Calls>) => void>()
  private last = 0
  private isClosed = false
  /** The checks of this turn of the event loop, which go to the thread in one message. */
  private unsent: Packed | undefined
  /** Whether several calls were under way when the last results came, so that several new ones are likely to follow. */
  private isBusy = false
  /** The numbers of the calls in flight that take or end a lease. */
  private readonly leaseCalls = new Set<number>()
  /** Whether the thread held or was releasing any lease when it last sent results. */
  private hasLeases = false

  /** Starts nothing: the first call does. */
  constructor(
    private readonly data: WorkerData,
    private readonly events: Events,
  ) {}

  /** Makes a call. The promise is never rejected. The process does not end while a call is under way. */
  readonly ask = <K extends keyof Calls>(call: { call: K } & Omit<Calls[K], 'answer'>, signal?: AbortSignal): Promise<Result<K>> => {
    if (this.isClosed) return Promise.resolve({ failure: closed })
    this.isClosed = call.call === 'close'
    if (this.isClosed && !this.worker) return Promise.resolve({ answer: {} })
    try {
      this.worker ??= this.start()
    } catch (error) {
      return Promise.resolve({ failure: cannotStart(error) })
    }
    const number = ++this.last
    if (call.call === 'acquire' ? !('letExpire' in call) : leaseCalls.has(call.call)) {
      this.leaseCalls.add(number)
      runAtExit(this.closeNow)
    }
    return new Promise(resolve => {
      if (this.waiting.size === 0) this.worker!.ref()
      this.waiting.set(number, signal ? this.withSignal(number, signal, resolve) : resolve)
      this.post(call as unknown as Call, number)
    })
  }

  /** A check waits for the end of the turn only if other calls are under way. */
  private post(call: Call, number: number): void {
    if (call.call === 'check') {
      const unsent = this.unsent ?? packTerms(call)
      if (packCheck(unsent, number, call)) {
        if (this.unsent) return
        this.unsent = unsent
        return this.waiting.size === 1 && !this.isBusy ? this.flush() : void nextTurn(this.flush)
      }
    }
    this.flush() // so that calls stay in order
    this.worker!.postMessage({ ...call, number })
  }

  private readonly flush = (): void => {
    if (this.unsent) this.worker?.postMessage(this.unsent)
    this.unsent = undefined
  }

  private withSignal<T>(number: number, signal: AbortSignal, resolve: (result: T) => void): (result: T) => void {
    const abort = () => this.worker?.postMessage({ abort: number })
    signal.addEventListener('abort', abort)
    return result => {
      signal.removeEventListener('abort', abort)
      resolve(result)
    }
  }

  private readonly settle = (number: number, result: Result<keyof Calls>): void => {
    this.waiting.get(number)?.(result)
    this.waiting.delete(number)
  }

  /** Throws an error if the thread can't start. */
  private start(): Worker {
    const file = typeof __dirname === 'string' ? join(__dirname, workerFile) : ''
    if (!existsSync(file)) throw Object.assign(new Error(`${workerFile} is missing`), { code: 'MODULE_NOT_FOUND' })
    // Preloaded modules of the application, as for tracing, are not for this thread.
    const { NODE_OPTIONS: _, ...env } = process.env
    const { tls } = this.data
    const workerData: WorkerData = { ...this.data, defaultCAs: tls && !tls.ca ? getCACertificates() : undefined }
    const worker = new Worker(file, { workerData, execArgv: plugAndPlayFlags(file), env, name: 'sluice' })
    worker.unref()
    worker.on('message', this.receive)
    let failure = closed
    worker.on('error', (error: NodeJS.ErrnoException) => {
      // Once its modules are loaded, the thread catches all other errors.
      failure = error.code === 'ERR_WORKER_OUT_OF_MEMORY' ? { ...closed, message: `the client's thread has failed: ${String(error)}` } : cannotStart(error)
    })
    worker.on('exit', () => {
      this.worker = this.unsent = undefined // the next call starts another
      this.leaseCalls.clear()
      cancelAtExit(this.closeNow)
      this.events.lost(failure)
      for (const number of [...this.waiting.keys()]) this.settle(number, { failure })
    })
    return worker
  }

  private readonly receive = (message: FromThread): void => {
    if ('lost' in message) return this.events.lost(message.why, message.lost)
    if ('problem' in message) return this.events.problem(message.problem)
    if (Array.isArray(message)) return this.deliver(() => unpackResults(message, this.settle))
    for (const [number] of message.results) this.leaseCalls.delete(number)
    this.hasLeases = message.hasLeases
    const finish = () => {
      if (!this.needsCleanup()) cancelAtExit(this.closeNow)
      this.deliver(() => message.results.forEach(([number, result]) => this.settle(number, result)))
    }
    // Node.js drops a signal that is pending when its last listener is removed, so the event loop polls for signals once more.
    if (runsAtExit(this.closeNow) && !this.needsCleanup()) nextTurn(() => nextTurn(finish))
    else finish()
  }

  private needsCleanup(): boolean {
    return this.hasLeases || this.leaseCalls.size > 0
  }

  private deliver(settleAll: () => void): void {
    this.isBusy = this.waiting.size > 1
    settleAll()
    if (this.waiting.size === 0) this.worker?.unref()
  }

  /** Releases all leases while the event loop stands still, as at the end of the process. */
  private readonly closeNow = (): void => {
    const hasClosed = this.isClosed && this.waiting.size === 0
    if (!this.worker || hasClosed) return
    const running = -1
    const unsettled = new Int32Array(new SharedArrayBuffer(4)).fill(running)
    this.worker.postMessage({ call: 'close', exit: { waitMs: exitWaitMs, result: unsettled.buffer }, number: 0 })
    Atomics.wait(unsettled, 0, running, exitWaitMs + exitReportMs)
    const leases = Atomics.load(unsettled, 0)
    if (leases > 0) this.events.problem(unsettledMessage(leases, 'the process is ending'))
  }
}

/**
 * Returns the flags with which a thread can load this file under Yarn's Plug'n'Play, whose packages are in zip files.
 * The thread loads only CommonJS, so it doesn't need Yarn's loader for ES modules.
 */
function plugAndPlayFlags(file: string): string[] {
  if (!process.versions['pnp']) return []
  try {
    return ['--require', createRequire(file).resolve('pnpapi')]
  } catch {
    return [] // Yarn started the process, but didn't install this package
  }
}

/** The same call would fail again, so this is no outage and never fails open. */
function cannotStart(error: unknown): Failure {
  const isMissing = (error as NodeJS.ErrnoException).code === 'MODULE_NOT_FOUND'
  const fix = isMissing ? '. If you use a bundler, mark @overten/sluice as external. In Next.js, add it to serverExternalPackages' : ''
  return { grpc: 'FAILED_PRECONDITION', info: 'INTERNAL_ERROR', message: `the client's thread can't start: ${String(error).split('\n')[0]}${fix}` }
}
