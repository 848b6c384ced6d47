// Follows a node's gRPC health status.
import { status, type Client, type ClientReadableStream } from '@grpc/grpc-js'
import { fromJSON, type MessageTypeDefinition } from '@grpc/proto-loader'

interface Response {
  status?: number
}

const path = '/grpc.health.v1.Health/Watch'
const notServing = 2
const types = fromJSON({ nested: { Response: { fields: { status: { type: 'int32', id: 1 } } } } })
const { deserialize } = types['Response'] as MessageTypeDefinition<object, Response>

/** The pause before a watch that has ended is started again. A proxy may end idle streams. */
const restartMs = 1000

export class HealthWatch {
  /** False while the node asks callers to go elsewhere, as when the cluster has set it aside. */
  isServing = true
  private stream: ClientReadableStream<Response> | undefined
  private timer: NodeJS.Timeout | undefined

  /** Watches through a client that is connected, until {@link stop}. */
  start(client: Client): void {
    this.stop()
    const stream = client.makeServerStreamRequest(path, () => Buffer.alloc(0), deserialize, {})
    this.stream = stream
    stream.on('data', (response: Response) => (this.isServing = response.status !== notServing))
    stream.on('error', () => {}) // a status follows
    stream.on('status', ({ code }) => {
      if (this.stream !== stream) return
      if (code === status.UNIMPLEMENTED) this.isServing = true
      else this.timer = setTimeout(() => this.start(client), restartMs)
    })
  }

  stop(): void {
    const { stream } = this
    this.stream = undefined
    stream?.cancel()
    clearTimeout(this.timer)
  }
}
