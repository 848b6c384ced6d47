package peer

import "github.com/overten/sluice/cluster/ownership"

// The simulation passes messages between nodes of two versions through these functions, so that they cross as the bytes
// that real nodes send.

// EncodeFrame returns the bytes of a frame.
func EncodeFrame(f *ownership.Frame) ([]byte, error) { return appendFrame(nil, f), nil }

// DecodeFrame returns the frame in b, in memory of its own.
func DecodeFrame(b []byte) (*ownership.Frame, error) { return new(frameDecoder).decode(b) }

// EncodeBatch returns the bytes of a replication batch.
func EncodeBatch(b *ownership.ReplicationBatch) ([]byte, error) { return appendBatch(nil, b), nil }

// DecodeBatch returns the replication batch in b, which refers to b.
func DecodeBatch(b []byte) (*ownership.ReplicationBatch, error) { return new(batchDecoder).decode(b) }
