package journal

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/limiter"
)

// A segment is a file of the log.
type segment struct {
	number uint64
	size   int64 // of what can be read, or was written

	before   int       // how many records the segments before it have; only while they are read
	unneeded time.Time // since when no partition needs it; zero while one does
}

const suffix = ".counts"

// path returns the name of segment number in dir.
func path(dir string, number uint64) string {
	return filepath.Join(dir, fileName(number, suffix))
}

func fileName(number uint64, suffix string) string { return fmt.Sprintf("%012d%s", number, suffix) }

// list returns the numbers of the segments in dir, ascending. Other files are ignored. With an error it returns those found so
// far.
func list(dir string) (numbers []uint64, err error) { return listSuffix(dir, suffix) }

func listSuffix(dir, suffix string) (numbers []uint64, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		name, ours := strings.CutSuffix(e.Name(), suffix)
		if n, err := strconv.ParseUint(name, 10, 64); ours && err == nil && n > 0 {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}

var (
	errForeign = errors.New("the file is not a count file, or its header is damaged")
	errNewer   = errors.New("the file was written by a newer version of Sluice")
	errCut     = errors.New("the file is truncated")
	errDamaged = errors.New("the checksum does not match")
)

// A segmentReader reads a segment block by block.
type segmentReader struct {
	file     *os.File
	from     *bufio.Reader
	size     int64     // of the file
	modified time.Time // when the file was last changed
	read     int64     // up to where all blocks are sound
	err      error     // why it cannot be read beyond that: errCut, errDamaged, or one of the disk; nil at its end
	sum      uint32
	buf      []byte
	header   header

	// The present block, and memory for its records.
	records decoder
	at      clock
	record  record
}

// openSegment opens the segment at path and reads its header. The caller must close the reader. The error is errForeign or
// errNewer if this version cannot read the file, or else the system's. A segment that is cut or damaged within its header is no
// error: the reader then has a zero header and no records, and its field err says why.
func openSegment(path string) (*segmentReader, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	r := &segmentReader{file: f}
	if err := r.begin(); err != nil {
		_ = f.Close()
		return nil, err
	}
	return r, nil
}

func (r *segmentReader) close() { _ = r.file.Close() }

// begin reads the magic, the version and r.header from the start of the file. It returns errForeign or errNewer if this version
// cannot read the file, or the system's error. If the file is cut early, or the header's block cannot be read, it returns nil,
// sets r.err and leaves r.header zero.
func (r *segmentReader) begin() error {
	info, err := r.file.Stat()
	if err != nil {
		return err
	}
	r.size, r.modified = info.Size(), info.ModTime()
	r.from = bufio.NewReaderSize(r.file, int(min(r.size, 64<<10)))
	var start [preamble]byte
	n, err := io.ReadFull(r.from, start[:])
	switch {
	case err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF):
		return err
	case start == [preamble]byte{}:
		r.err = errCut // also if a power failure has left zeros
		return nil
	case string(start[:min(n, len(magic))]) != magic[:min(n, len(magic))]:
		return errForeign
	case n < preamble:
		r.err = errCut
		return nil
	case start[len(magic)] == 0:
		return errForeign
	case start[len(magic)] > version:
		return errNewer
	}
	r.read = int64(preamble)
	if r.next(context.Background()) {
		if r.header = r.records.header(); r.records.err != nil || r.header.life == 0 {
			return errForeign
		}
	} else if r.err == nil {
		r.err = errCut
	}
	return nil
}

// each calls visit for each remaining record, until the file ends, something cannot be read or ctx ends. r.err then says why, and
// is nil at the end of the file. r.read is where the last sound block ends. partitions is how many the cluster has. The record
// and its data are valid only during visit, and r.at is then the clock of its block.
func (r *segmentReader) each(ctx context.Context, partitions int, visit func(*record)) {
	for before := r.read; r.next(ctx); before = r.read {
		for r.records.next(&r.record, partitions) {
			visit(&r.record)
		}
		if r.records.err != nil {
			r.read, r.err = before, errDamaged
			return
		}
	}
}

// next reads the next block into r.records and r.at, and advances r.read. The records are valid until the next call. It returns
// false at the end of the file, with r.err nil. It also returns false if the block is cut or damaged, the disk fails or ctx has
// ended: r.err says which, and next must not be called again.
func (r *segmentReader) next(ctx context.Context) bool {
	if r.err = ctx.Err(); r.err != nil || r.read == r.size {
		return false
	}
	var start [blockClock]byte
	if r.err = r.fill(start[:]); r.err != nil {
		return false
	}
	n := int64(binary.LittleEndian.Uint32(start[:]))
	if n > r.size-r.read-blockClock {
		if r.err = errCut; r.isWhole(binary.LittleEndian.Uint32(start[4:])) {
			r.err = errDamaged // only its length is wrong
		}
		return false
	}
	r.buf = slices.Grow(r.buf[:0], int(n))[:n]
	if r.err = r.fill(r.buf); r.err != nil {
		return false
	}
	sum := crc32.Update(r.sum, castagnoli, r.buf)
	if n < blockHeader-blockClock || sum != binary.LittleEndian.Uint32(start[4:]) {
		if r.err = errDamaged; r.endsInZeros() {
			r.err = errCut
		}
		return false
	}
	r.sum, r.read = sum, r.read+blockClock+n
	r.at = clock{limiter.Instant(binary.LittleEndian.Uint64(r.buf)), time.Unix(0, int64(binary.LittleEndian.Uint64(r.buf[8:])))}
	r.records = decoder{b: r.buf[blockHeader-blockClock:]}
	return true
}

// fill reads len(b) bytes into b. It returns errCut if the file ends before, else the system's error. It does not advance r.read.
func (r *segmentReader) fill(b []byte) error {
	_, err := io.ReadFull(r.from, b)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errCut
	}
	return err
}

// isWhole reports whether the bytes from the reader's place up to some later one have the checksum sum, begun with r.sum. If so,
// a block that seems cut is complete, and only its length is damaged. isWhole consumes those bytes: no block can be read
// afterwards.
func (r *segmentReader) isWhole(sum uint32) bool {
	next, running := [1]byte{}, r.sum
	for n := 1; r.fill(next[:]) == nil; n++ {
		if running = crc32.Update(running, castagnoli, next[:]); running == sum && n >= blockHeader-blockClock {
			return true
		}
	}
	return false
}

// endsInZeros reports whether the last bytes of the file are zero: a power failure may leave that of what was written last.
func (r *segmentReader) endsInZeros() bool {
	var end [16]byte
	_, err := r.file.ReadAt(end[:], max(r.size-int64(len(end)), 0))
	return err == nil && end == [16]byte{}
}

// cutTime returns when the first unreadable block was written, or the zero time if too little of
// that block is left.
func (r *segmentReader) cutTime() time.Time {
	var wall [8]byte
	if _, err := r.file.ReadAt(wall[:], r.read+blockClock+8); err != nil || wall == [8]byte{} {
		return time.Time{}
	}
	return time.Unix(0, int64(binary.LittleEndian.Uint64(wall[:])))
}
