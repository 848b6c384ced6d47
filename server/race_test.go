//go:build race

package server_test

// Most of the work of a small cluster is for its partitions, and the race detector makes it ten times as much.
const partitions, manyPartitions = 31, 101

// someOf returns the first half of steps that restart nodes, rounded up: the detector finds in them what it finds in all.
func someOf[T any](steps []T) []T { return steps[:(len(steps)+1)/2] }
