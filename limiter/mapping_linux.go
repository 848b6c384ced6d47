//go:build !race

package limiter

import (
	"syscall"
	"unsafe"
)

// A mapping is memory that comes from the system instead of Go's heap.
type mapping struct {
	regions [][]byte
	unused  []byte // of the last region, behind what was taken
}

// ownMemory says that a mapping provides memory.
const ownMemory = true

// heapRoom is how many bytes of address space are left to Go's heap: the process ends if the heap gets none.
const heapRoom = 128 << 20

// regionSlabs is how many slabs are mapped at a time. Those that are not used take addresses, but no memory.
const regionSlabs = 16

// alloc returns size bytes of zeros, at an address that is a multiple of size. size must be a power of two, and the same in each
// call. It returns nil if the system gives no more. The memory is valid until release. It takes no lock: calls must not overlap.
//
// It asks for huge pages, except for the first slab: a small table should take little memory. If the system
// ignores that, look-ups are slower and nothing else changes.
func (m *mapping) alloc(size uintptr) unsafe.Pointer {
	if len(m.unused) == 0 {
		region := newRegion(int((regionSlabs + 1) * size))
		if region == nil {
			return nil
		}
		m.regions = append(m.regions, region)
		start := -uintptr(unsafe.Pointer(&region[0])) & (size - 1)
		m.unused = region[start:][:regionSlabs*size]
		advised := m.unused
		if len(m.regions) == 1 {
			advised = advised[size:]
		}
		_ = syscall.Madvise(advised, syscall.MADV_HUGEPAGE)
	}
	p := unsafe.Pointer(&m.unused[0])
	m.unused = m.unused[size:]
	return p
}

// newRegion maps size bytes of zeros, which the caller must unmap. It returns nil if the system refuses, or if less than heapRoom
// of address space would be left.
func newRegion(size int) []byte {
	const readWrite, private = syscall.PROT_READ | syscall.PROT_WRITE, syscall.MAP_ANON | syscall.MAP_PRIVATE
	rest, err := syscall.Mmap(-1, 0, heapRoom, readWrite, private)
	if err != nil {
		return nil
	}
	defer func() { _ = syscall.Munmap(rest) }() // fails for what is no mapping, which it is
	region, err := syscall.Mmap(-1, 0, size, readWrite, private|syscall.MAP_NORESERVE)
	if err != nil {
		return nil
	}
	return region
}

// release unmaps all memory. Nobody may use any of it any more.
func (m *mapping) release() {
	for _, region := range m.regions {
		_ = syscall.Munmap(region) // fails for what is no mapping, which it is
	}
	m.regions, m.unused = nil, nil
}
