// Package secure loads and reloads TLS certificates and tokens, and authenticates the callers of a
// port with them. It does not depend on the protocol that is served there: securerpc and securehttp
// connect it with gRPC and net/http.
//
// [Open] makes a [Guard] from a [Port], which names the files. [Guard.Watch] reloads them. Valid new contents replace
// those in use; invalid ones are logged. [Credentials] do the same for a client.
//
// A [Caller] is the other end of one connection. [Caller.Outdated] reports that its certificate has expired or its
// authority was withdrawn. A [Follower] then has the connection replaced, without a call that fails.
//
// [Caller.Revoked] ends a stream whose token was removed. [Guard.Condition] and [Guard.RejectedCallers] say what operators
// need to know.
package secure
