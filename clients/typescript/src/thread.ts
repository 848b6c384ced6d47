// Starts the client's own thread and speaks to it.
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { closed, unsettledMessage } from './errors.js'
import { packCheck, packTerms, unpackResults } from './packing.js'
import type { Call, Calls, Events, FromThread, Packed, Result } from './protocol.js'
import type { WorkerData } from './worker.js'

/** How long the process waits at its end until slots are free. */
const exitWaitMs = 1000

/** How much longer the thread may take to report what stays unsettled. */
const exitReportMs = 250

/** An application's tests may replace the global with a fake that never fires. */
const nextTurn = setImmediate

/** The threads that may hold leases. */
const open = new Set<Thread>()

export class Thread {
  private worker: Worker | undefined
  private readonly waiting = new Map<number, (result: Result<keyof Calls>) => void>()
  private last = 0
  private isClosed = false
  /** The checks of this turn of the event loop, which go to the thread in one message. */
  private unsent: Packed | undefined
  /** Whether several calls were under way when the last results came, so that several new ones are likely to follow. */
  private isBusy = false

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
    const worker = (this.worker ??= this.start())
    if ((call.call === 'acquire' && !('letExpire' in call)) || call.call === 'attach') freeSlotsAtExit(this)
    return new Promise(resolve => {
      if (this.waiting.size === 0) worker.ref()
      const number = ++this.last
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

  private start(): Worker {
    // Preloaded modules of the application, as for tracing, are not for this thread.
    const { NODE_OPTIONS: _, ...env } = process.env
    const worker = new Worker(join(__dirname, 'worker.js'), { workerData: this.data, execArgv: [], env, name: 'sluice' })
    worker.unref()
    worker.on('message', (message: FromThread) => {
      if ('lost' in message) return this.events.lost(message.why, message.lost)
      if ('problem' in message) return this.events.problem(message.problem)
      const before = this.waiting.size
      if (Array.isArray(message)) unpackResults(message, this.settle)
      else for (const [number, result] of message.results) this.settle(number, result)
      this.isBusy = before > 1
      if (this.waiting.size === 0) worker.unref()
    })
    let failure = closed
    worker.on('error', error => (failure = { ...closed, message: `the client's thread has failed: ${String(error)}` }))
    worker.on('exit', () => {
      if (this.worker === worker) this.worker = undefined // the next call starts another
      this.unsent = undefined
      open.delete(this)
      this.events.lost(failure)
      const waiting = [...this.waiting.values()]
      this.waiting.clear()
      waiting.forEach(resolve => resolve({ failure }))
    })
    return worker
  }

  /** Releases all leases while the event loop stands still, as at the end of the process. */
  closeNow(): void {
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

function freeSlots(): void {
  for (const thread of open) thread.closeNow()
  open.clear()
}

let isListening = false

function freeSlotsAtExit(thread: Thread): void {
  open.add(thread)
  if (isListening) return
  isListening = true
  process.on('exit', freeSlots)
  for (const signal of signals) process.on(signal, sluiceFreesSlots)
}

const signals = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const

/** Node.js ends at these signals without an event, unless somebody listens. If the application does, it ends by itself. */
function sluiceFreesSlots(signal: NodeJS.Signals): void {
  if (process.listeners(signal).some(l => l.name !== sluiceFreesSlots.name)) return
  freeSlots()
  process.removeListener(signal, sluiceFreesSlots)
  process.kill(process.pid, signal)
}
