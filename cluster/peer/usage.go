package peer

import (
	"context"
	"errors"

	"github.com/overten/sluice/limiter"
)

// MaxUsageItems is how many queries or updates one request may have.
const MaxUsageItems = 1000

// Errors about reading and setting usage.
var (
	ErrAwaitsDisk  = errors.New("stored counts that are still missing would be added to the new ones")
	ErrUnconfirmed = errors.New("the count may not have reached its replica: set it again")
)

// A Result is the outcome for one item of a request. Value is valid if Err is nil.
type Result[T any] struct {
	Value T
	Err   error
}

// Failed returns n results with the error err.
func Failed[T any](n int, err error) []Result[T] {
	results := make([]Result[T], n)
	for i := range results {
		results[i].Err = err
	}
	return results
}

// LateDisks says which stored counts may still be merged into those of the cluster.
type LateDisks struct {
	Missing  []string // nodes that have not started, and whose disks may have counts of this node's partitions
	Offering bool     // this node's disk has counts that their holders have not confirmed yet
}

// A UsageHandler reads and sets the usage of keys that this node holds. It returns one result for
// each item. An item of a partition for which it may not decide gets limiter.ErrUndecided.
type UsageHandler interface {
	ReadUsage(queries []limiter.UsageQuery) []Result[limiter.KeyUsage]
	// SetUsage blocks until the copies have the new counts. Those that they lack when ctx ends get
	// ErrUnconfirmed.
	SetUsage(ctx context.Context, updates []limiter.UsageUpdate) []Result[limiter.UsageChange]
	LateDisks() LateDisks
}
