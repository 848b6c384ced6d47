//go:build !race

package server_test

import "github.com/overten/sluice/server"

// Most of the work of a small cluster is the heartbeats for its partitions, so tests have few. A join,
// a failover and a restore are also tested with manyPartitions.
const partitions, manyPartitions = 101, server.Partitions

func someOf[T any](steps []T) []T { return steps }
