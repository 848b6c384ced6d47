// Frees slots when the process ends. The client listens for that only while it has something to free.

/** Frees the slots of one client, and blocks until that is done. */
type Cleanup = () => void

const cleanups = new Set<Cleanup>()

/** Node.js ends at these signals without an `exit` event, unless somebody listens. The first process of a container ignores them. */
const signals: NodeJS.Signals[] = process.pid === 1 ? [] : ['SIGTERM', 'SIGINT', 'SIGHUP']

export function runsAtExit(cleanup: Cleanup): boolean {
  return cleanups.has(cleanup)
}

export function runAtExit(cleanup: Cleanup): void {
  if (cleanups.size === 0) {
    process.on('exit', cleanUp)
    process.on('newListener', stayFirst)
  }
  cleanups.add(cleanup)
  listen()
}

function listen(): void {
  if (cleanups.size === 0) return
  for (const signal of signals) if (!isListening(signal)) process.prependListener(signal, sluiceFreesSlots)
}

export function cancelAtExit(cleanup: Cleanup): void {
  if (!cleanups.delete(cleanup) || cleanups.size > 0) return
  for (const signal of signals) process.off(signal, sluiceFreesSlots)
  process.off('exit', cleanUp)
  process.off('newListener', stayFirst)
}

function cleanUp(): void {
  for (const cleanup of cleanups) {
    cleanup()
    cancelAtExit(cleanup)
  }
}

function isListening(signal: NodeJS.Signals): boolean {
  return process.listeners(signal).includes(sluiceFreesSlots)
}

/** A `once` listener that ran before ours would be gone, and it would seem that nobody else handles the signal. */
function stayFirst(event: string | symbol, listener: { name: string }): void {
  const signal = signals.find(name => name === event)
  if (!signal || listener.name === sluiceFreesSlots.name) return
  queueMicrotask(() => {
    if (isListening(signal) && process.listenerCount(signal) > 1) process.off(signal, sluiceFreesSlots).prependListener(signal, sluiceFreesSlots)
  })
}

/**
 * Runs before all other listeners, and is absent while they run: some, such as signal-exit, end the process only if they are alone.
 * Listeners with this name belong to other copies of this package.
 */
function sluiceFreesSlots(signal: NodeJS.Signals, number?: number): void {
  if (number === undefined) return // process.emit() sends no signal
  const others = process.listeners(signal).filter(listener => listener.name !== sluiceFreesSlots.name)
  if (others.length === 0 || others.length === signalExitListeners()) cleanUp()
  process.off(signal, sluiceFreesSlots)
  if (process.listenerCount(signal) === 0) process.kill(process.pid, signal)
  process.nextTick(listen)
}

/** Versions 4 and 3 of signal-exit, which execa uses, publish their number of listeners to tell whether they are alone. */
function signalExitListeners(): number {
  const emitters = [Reflect.get(globalThis, Symbol.for('signal-exit emitter')), Reflect.get(process, '__signal_exit_emitter__')] as ({ count?: number } | undefined)[]
  return emitters.reduce((sum, emitter) => sum + (emitter?.count ?? 0), 0)
}
