// Package policycmd has the command policy, which checks policy files and hashes API keys. It calls
// no node.
package policycmd
