// The usual causes of grpc's messages about a wrong port or wrong TLS options. Without them a user reads "Protocol error".

const rightPort = "use the node's gRPC port, which is 7070 by default"

/** The first hint whose pattern is in a message applies. */
const hints: [RegExp, string][] = [
  [/Protocol error|Received HTTP status code 404/, `the port speaks HTTP and not gRPC: ${rightPort}`],
  [/unknown service sluice\.v1\./, `this is the wrong port: ${rightPort}`],
  [/ECONNREFUSED/, 'nothing is listening at this address: start the node, or fix the address'],
  [/^Call cancelled$/, 'the node or a proxy ended the call without a response, usually because its timeout had passed'],
  [/wrong version number|packet length too long/, 'the port speaks plain text: leave out the option tls, or use the port that has TLS'],
  [/self.signed certificate|unable to (verify|get local issuer)/, "set tls.ca to the CA that signed the node's certificate"],
  [/altnames/, 'connect with a host name that is in the certificate, or set that name in tls.name'],
  [/SSL alert number/, "the node requires a client certificate, or rejected this client's: check tls.cert and tls.key, and the certificate's expiry date"],
  [/before secure TLS connection/, `the server closed the connection during the TLS handshake: the port may not use TLS, or may be the wrong port; ${rightPort}`],
  [/Failed to connect/, `the server closed the connection immediately: it may require TLS or a different client certificate, or this may be the wrong port or a container's published port without a node behind it; ${rightPort}`],
]

/** Returns a message of grpc with its likely cause and remedy in brackets behind it, if they are known. */
export function withHint(message: string): string {
  const hint = hints.find(([pattern]) => pattern.test(message))?.[1]
  return hint ? `${message.trimEnd()} (${hint})` : message
}
