// Translates between the messages and their bytes, and gRPC's errors into failures.
import { join } from 'node:path'
import { status, type StatusObject } from '@grpc/grpc-js'
import { fromJSON, loadSync, type MessageTypeDefinition, type MethodDefinition, type ServiceDefinition } from '@grpc/proto-loader'
import type { Failure } from './errors.js'
import { withHint } from './hints.js'
import type { Methods, Status } from './messages.js'

const format = { longs: String, enums: String, defaults: true, arrays: true }
const files = ['sluice/v1/rate_limiter.proto', 'sluice/v1/usage.proto', 'sluice/v1/liveness.proto', 'sluice/v1/topology.proto']
const protos = loadSync(files, { ...format, includeDirs: [join(__dirname, '..', 'proto')] })
const methods = {
  ...(protos['sluice.v1.RateLimiterService'] as ServiceDefinition),
  ...(protos['sluice.v1.UsageService'] as ServiceDefinition),
  ...(protos['sluice.v1.LivenessService'] as ServiceDefinition),
}
const statusType = typeOf<Status>('google.rpc.Status')
const errorInfoFields = { reason: { type: 'string', id: 1 }, domain: { type: 'string', id: 2 }, metadata: { keyType: 'string', type: 'string', id: 3 } }
const errorInfo = fromJSON({ nested: { ErrorInfo: { fields: errorInfoFields } } }, format)['ErrorInfo'] as MessageTypeDefinition<object, ErrorInfo>

const healthFields = { status: { type: 'int32', id: 1 } }
export const healthType = fromJSON({ nested: { Health: { fields: healthFields } } })['Health'] as MessageTypeDefinition<object, { status?: number }>

interface ErrorInfo {
  reason: string
  domain: string
  metadata: Record<string, string>
}

/** Returns the functions between a message and its bytes. */
export function typeOf<T>(name: string): MessageTypeDefinition<T, T> {
  return protos[name] as unknown as MessageTypeDefinition<T, T>
}

/** Returns how a call is sent: its path, and the functions between messages and bytes. */
export function methodOf(name: keyof Methods): MethodDefinition<object, object> {
  return methods[name]!
}

/** Returns the failure that a node, or grpc itself, has reported for a call. */
export function failureOf(error: StatusObject): Failure {
  const details = error.metadata?.get('grpc-status-details-bin')[0]
  const cause = Buffer.isBuffer(details) ? causeOf(statusType.deserialize(details)) : { info: '' }
  return { grpc: status[error.code] ?? 'UNKNOWN', message: cause.info ? error.details : withHint(error.details), ...cause }
}

/** Returns the failure in a status that a node has sent about one lease, or one check of a stream. */
export function failureOfStatus(st: Status): Failure {
  return { grpc: status[st.code] ?? 'UNKNOWN', message: st.message, ...causeOf(st) }
}

function causeOf(st: Status): Pick<Failure, 'info' | 'isRejection'> {
  for (const detail of st.details) {
    if (detail.type_url.endsWith('/google.rpc.ErrorInfo')) {
      const info = errorInfo.deserialize(detail.value)
      if (info.domain === 'sluice') return { info: info.reason, isRejection: info.metadata['cause'] === 'overloaded' }
    }
  }
  return { info: '' }
}

/** Returns the failure for an answer without what the API promises. */
export function incomplete(method: keyof Methods): Failure {
  return { grpc: 'INTERNAL', message: `${method}: the answer is incomplete`, info: '' }
}
