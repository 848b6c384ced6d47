// Package admincmd has the commands that call a node's admin port: status, top, inspect, leases,
// reset, forget and usage.
package admincmd
