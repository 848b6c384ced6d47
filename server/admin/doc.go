// Package admin serves a node's admin port: the gRPC services of sluice.admin.v1, and over HTTP the
// metrics, profiles and the status page of package statusz.
//
// The package validates requests, hashes the key and resolves its tier. Then it asks the nodes through a [Cluster], and
// writes their answers into the response. It makes no decisions and stores nothing.
//
// Some requests contain API keys. They are hashed at once, and appear in no log and no error.
package admin
