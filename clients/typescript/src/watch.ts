// Follows a server stream of a node, such as that of its health, and opens it again when it ends.
import { status, type Client, type ClientReadableStream, type Metadata } from '@grpc/grpc-js'

/** The pause before a stream that has ended is opened again. A proxy may end idle streams. */
const restartMs = 1000

export interface Subject<T> {
  path: string
  deserialize: (bytes: Buffer) => T
  metadata: () => Metadata
  onMessage: (message: T) => void
  /** The stream has ended or was stopped. `isUnimplemented` says that it won't be opened again on this connection. */
  onEnd: (isUnimplemented: boolean) => void
}

export class Watch<T> {
  private stream: ClientReadableStream<T> | undefined
  private timer: NodeJS.Timeout | undefined

  constructor(private readonly subject: Subject<T>) {}

  /** Watches through a client that is connected, until {@link stop}. */
  start(client: Client): void {
    this.stop()
    const { path, deserialize, metadata, onMessage, onEnd } = this.subject
    const stream = client.makeServerStreamRequest(path, () => Buffer.alloc(0), deserialize, {}, metadata())
    this.stream = stream
    let wasAccepted = false
    stream.on('data', (message: T) => {
      wasAccepted = true
      if (this.stream === stream) onMessage(message)
    })
    stream.on('error', () => {}) // a status follows
    stream.on('status', ({ code }) => {
      if (this.stream !== stream) return
      this.stream = undefined
      // The stream's token was removed, but the file may have a newer one.
      if (wasAccepted && code === status.UNAUTHENTICATED) return this.start(client)
      onEnd(code === status.UNIMPLEMENTED)
      if (code !== status.UNIMPLEMENTED) this.timer = setTimeout(() => this.start(client), restartMs)
    })
  }

  stop(): void {
    const { stream } = this
    this.stream = undefined
    clearTimeout(this.timer)
    if (!stream) return
    stream.cancel()
    this.subject.onEnd(false)
  }
}
