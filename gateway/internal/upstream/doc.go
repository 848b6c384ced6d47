// Package upstream sends the gateway's requests to the server behind it, directly or through an HTTP
// or SOCKS proxy. It knows nothing about API keys, limits or routes.
//
// [Transport] wraps http.Transport, and changes how it treats connections:
//
//	transport.go  chooses the connection pool for a request
//	attempts.go   checks each connection before a request is written to it, and limits retries
//	reuse.go      predicts when the upstream will close an idle connection
//	conn.go       keeps a response that arrives while the upload is failing
//	uploadend.go  stops waiting for an upload when an HTTP/2 upstream has ended its stream
//	proxy.go      implements the upstream_proxy setting
//	explain.go    adds advice to errors
//
// # Invariants
//
//   - Over HTTP/1, the upstream gets a request at most twice.
//   - A request moves from a skipped connection to another one with its body intact.
//   - Bodies pass unchanged. They are neither buffered nor decompressed.
//   - No error or log line contains the proxy's password.
package upstream
