package rpc

import (
	"math/bits"
	"sync"

	"google.golang.org/grpc/mem"
)

// join returns all of data as one buffer, which the caller has to free.
func join(data mem.BufferSlice) mem.Buffer { return data.MaterializeToBuffer(&buffers) }

// buffers is the pool for messages that are read in parts, and for answers. grpc's own pool has one size for everything from
// 32 KiB to 1 MiB, and clears all of it each time.
var buffers bufferPool

// bufferPool keeps buffers by size, in powers of two. It is a mem.BufferPool.
type bufferPool struct{ sizes [bits.UintSize]sync.Pool }

// Get returns a buffer of that length. It may hold old bytes: overwrite all that you use. The caller may give it back by Put. It
// is safe for concurrent use.
func (p *bufferPool) Get(length int) *[]byte {
	size := bits.Len(uint(max(length, 1) - 1)) // 2^size is enough
	if b, ok := p.sizes[size].Get().(*[]byte); ok {
		*b = (*b)[:length]
		return b
	}
	b := make([]byte, length, 1<<size)
	return &b
}

// Put gives a buffer back, which the caller must not use again.
func (p *bufferPool) Put(b *[]byte) {
	if cap(*b) > 0 {
		p.sizes[bits.Len(uint(cap(*b)))-1].Put(b) // 2^size is there
	}
}
