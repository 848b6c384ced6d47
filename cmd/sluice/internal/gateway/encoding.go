package gateway

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/zstd"
)

const (
	maxCodings    = 4       // of one body
	maxZstdWindow = 8 << 20 // in bytes, as RFC 9659 has it for HTTP
)

// decoded returns the text of a body with these values of Content-Encoding. It returns false if there are more than maxCodings,
// if one is unknown, if the body is damaged, or if it has more than limit bytes after any step. Without a coding it returns body
// itself, however long.
//
// The gateway must read a compressed error to judge it: unread it would either lose the API's message, or pass on a
// stack trace.
func decoded(body []byte, encoding []string, limit int) ([]byte, bool) {
	codings := strings.Fields(strings.ReplaceAll(strings.ToLower(strings.Join(encoding, ",")), ",", " "))
	if len(codings) > maxCodings {
		return nil, false
	}
	for _, coding := range slices.Backward(codings) {
		r, err := decompressor(coding, body)
		if err != nil {
			return nil, false
		}
		body, err = io.ReadAll(io.LimitReader(r, int64(limit)+1))
		if err != nil || len(body) > limit {
			return nil, false
		}
	}
	return body, true
}

// decompressor returns a reader that undoes one coding of body. The reader needs no Close. coding is one name of
// Content-Encoding, in lower case. The error is errors.ErrUnsupported for an unknown one. The caller must bound how much it
// reads.
func decompressor(coding string, body []byte) (io.Reader, error) {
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
		return brotli.NewReader(r), nil
	case "zstd":
		return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow)) // 1: no goroutine
	}
	return nil, errors.ErrUnsupported
}
