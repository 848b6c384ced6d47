package peer

import (
	"context"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// A Handler handles what other nodes send to this one. The Transport calls its methods from many goroutines, which
// have ended when Close returns nil. It holds no lock meanwhile: the methods may call the Transport, but not Close.
type Handler interface {
	// HandleFrame handles a frame that the process of node from with this boot number sent. The frames of a node come
	// one at a time, in the order of sending. While HandleFrame blocks, the node's further frames wait, and are dropped
	// if there are too many. f is valid until HandleFrame returns.
	HandleFrame(from string, boot uint64, f *ownership.Frame)
	// HandleReplication handles states of partitions, changes to them and acknowledgements. What is about one partition
	// comes in the order of sending. While HandleReplication handles a large batch, it is called for later ones about
	// other partitions. If it blocks for long, the stream ends and begins anew. b is valid until it returns.
	HandleReplication(from string, boot uint64, b *ownership.ReplicationBatch)
	// ReplicationRestarted is called whenever a stream begins on which this node sends replication batches to
	// another, the first one included. name is that node's. What was sent on an earlier stream may be lost, and the
	// Transport does not send it again: the Handler must find out what is missing, and pass that to Transport.Send.
	// Nothing is sent on the new stream before ReplicationRestarted returns.
	ReplicationRestarted(name string)
	// ProcessEnded is called when the process of a node with this boot number has certainly ended, after all frames
	// and batches that had arrived from it were handled.
	ProcessEnded(name string, boot uint64)
	// NewerProcess is called when another node knows of a process with this node's name and a higher boot number,
	// which is boot. Nodes that know of that process refuse this one. The Transport does nothing about it: the Handler
	// must call Transport.SetBoot with a number above boot, or end this process if it may hold partitions. NewerProcess
	// may be called many times for the same process.
	NewerProcess(boot uint64)
	// Decide decides calls that another node forwarded. No further calls of that node are read until it returns, so
	// it must not wait for other nodes. It calls answer once for each call, with the call's index, from any
	// goroutine, even after it has returned; answer does not block. Nobody waits for an answer after the call's
	// deadline, nor once ctx has ended. The calls belong to the Handler. Those to renew or release a lease have their
	// key only in Ref.
	Decide(ctx context.Context, calls []*Call, answer func(i int, a Answer))
	Operator
}

// An Operator answers the questions of operators about this node. Its methods may be called from many goroutines.
type Operator interface {
	// Status returns the state of this node.
	Status() NodeStatus
	// Limited returns up to maxKeys keys: those of which this node has counted most lately.
	Limited(by Measure, maxKeys int) LimitedKeys
	// Find returns the keys that match q.
	Find(q Query) []FoundKey
	// Inspect returns what this node knows of a key, or an error if it does not hold the key's partition. tier is the
	// tier that Exactness in the result is for; it may be empty.
	Inspect(ctx context.Context, key limiter.Key, tier string) (KeyStatus, error)
	// Leases returns up to maxLeases live leases of key, or of all partitions that this node holds if key is nil.
	// more reports whether there are others. If this node does not hold the key's partition, there are no leases, and
	// no error.
	Leases(ctx context.Context, key *limiter.Key, maxLeases int) (leases []LeaseStatus, more bool, err error)
	// Reset forgets the history of a key; the key's leases stay. If this node may not decide for the key's partition,
	// Reset returns an error and changes nothing. found reports whether there was a history that still counted.
	Reset(ctx context.Context, key limiter.Key) (found bool, err error)
}
