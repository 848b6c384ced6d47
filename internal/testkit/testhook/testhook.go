// Package testhook has settings for tests that run the program as a process, and so can't pass a
// configuration. Only tests change them.
package testhook

// Partitions replaces server.Partitions unless it is 0.
var Partitions int
