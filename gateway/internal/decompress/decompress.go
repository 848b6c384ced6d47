// Package decompress undoes the Content-Encoding of a body that is in memory: gzip, deflate, br or
// zstd. The caller's limit caps both the output and the decoder's window, so a small body can't make
// the gateway allocate much memory.
package decompress

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"io"
	"math/bits"
	"slices"
	"strings"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/zstd"
)

const (
	maxCodings    = 4       // of one body
	maxZstdWindow = 8 << 20 // in bytes, as RFC 9659 has it for HTTP
)

// Body returns the text of a body with these values of Content-Encoding. It returns false if there
// are more than maxCodings, if one is unknown, if the body is damaged, or if it has more than limit
// bytes after any step. With false it returns as much of the text as it has read. Without a coding it
// returns body itself, however long.
func Body(body []byte, encoding []string, limit int) ([]byte, bool) {
	codings := strings.Fields(strings.ReplaceAll(strings.ToLower(strings.Join(encoding, ",")), ",", " "))
	if len(codings) > maxCodings {
		return nil, false
	}
	for i, coding := range slices.Backward(codings) {
		r, err := decompressor(coding, body, limit)
		if err != nil {
			return nil, false
		}
		body, err = io.ReadAll(io.LimitReader(r, int64(limit)+1))
		if i == 0 && (err != nil || len(body) > limit) {
			return body, false
		}
		if err != nil || len(body) > limit {
			return nil, false
		}
	}
	return body, true
}

// decompressor returns a reader that undoes one coding of body. The reader needs no Close. coding
// is one name of Content-Encoding, in lower case. The error is errors.ErrUnsupported for an unknown
// one. The caller must not use more than limit bytes of the result.
func decompressor(coding string, body []byte, limit int) (io.Reader, error) {
	r := bytes.NewReader(body)
	switch coding {
	case "identity":
		return r, nil
	case "gzip", "x-gzip":
		return gzip.NewReader(r)
	case "deflate":
		if z, err := zlib.NewReader(bytes.NewReader(body)); err == nil {
			return z, nil
		}
		return flate.NewReader(r), nil // some servers leave out zlib's header
	case "br":
		return brotli.NewReader(shrinkBrotliWindow(body, windowBits(limit))), nil
	case "zstd":
		log := windowBits(limit)
		return zstd.NewReader(shrinkZstdWindow(body, log),
			zstd.WithDecoderConcurrency(1), // no goroutine
			zstd.WithDecoderMaxWindow(min(uint64(1)<<log, maxZstdWindow)))
	}
	return nil, errors.ErrUnsupported
}

// windowBits returns the base 2 logarithm of a window that holds limit bytes.
//
// The decoders of Brotli and Zstandard allocate the window that the stream's header asks for, so 20
// bytes could cost 16 MiB. A smaller window gives the same result as long as the whole output fits
// in it, so the gateway lowers the number in the header.
func windowBits(limit int) int {
	const brotliGap, smallest = 16, 18 // Brotli doesn't use the last 16 bytes of its window
	return max(bits.Len(uint(limit+brotliGap)), smallest)
}

// shrinkBrotliWindow returns body with a window of at most 1<<log bytes (RFC 7932, section 9.1).
func shrinkBrotliWindow(body []byte, log int) io.Reader {
	const base = 17
	if len(body) == 0 || body[0]&1 == 0 || base+int(body[0]>>1&7) <= log {
		return bytes.NewReader(body)
	}
	return withByte(body, 0, body[0]&^(7<<1)|byte(log-base)<<1)
}

// shrinkZstdWindow returns body with a window of at most 1<<log bytes in its first frame (RFC 8878,
// section 3.1.1.1). A frame with a single segment has no window apart from its content.
func shrinkZstdWindow(body []byte, log int) io.Reader {
	const magic, singleSegment, base = "\x28\xb5\x2f\xfd", 1 << 5, 10
	if len(body) < 6 || string(body[:4]) != magic || body[4]&singleSegment != 0 || base+int(body[5]>>3) < log {
		return bytes.NewReader(body)
	}
	return withByte(body, 5, byte(log-base)<<3)
}

// withByte returns a reader of body with c in place of body[i].
func withByte(body []byte, i int, c byte) io.Reader {
	return io.MultiReader(bytes.NewReader(body[:i]), bytes.NewReader([]byte{c}), bytes.NewReader(body[i+1:]))
}
