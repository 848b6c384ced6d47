package securerpc

import "encoding/binary"

// HTTP/2 frames, RFC 9113: section 4.1 has their header, 6.8 GOAWAY, 6.10 CONTINUATION.
const (
	frameHeader = 9 // bytes

	typeHeaders      = 1
	typePushPromise  = 5
	typeGoAway       = 7
	typeContinuation = 9

	flagEndHeaders = 4
	maxStream      = 1<<31 - 1
)

// goAway returns a GOAWAY frame without an error. Streams that have begun, or are about to, continue, and the client opens no
// further ones on the connection.
func goAway(reason string) []byte {
	frame := make([]byte, frameHeader+8, frameHeader+8+len(reason))
	frame[2], frame[3] = byte(8+len(reason)), typeGoAway
	binary.BigEndian.PutUint32(frame[frameHeader:], maxStream)
	return append(frame, reason...)
}

// A frameReader follows the frames that pass in one direction of a connection. Between two of them is room
// for another, unless the first is SETTINGS, which opens the connection and is still to come, or a header
// block goes on. Its zero value is at the beginning of what a server sends.
type frameReader struct {
	header [frameHeader]byte
	have   int  // bytes of the header that have passed
	left   int  // bytes of the frame's payload that have not
	opened bool // the first frame has begun
	block  bool // a header block continues after the frame
}

// gap reports whether there is room for a frame.
func (f *frameReader) gap() bool { return f.have == 0 && f.left == 0 && f.opened && !f.block }

// step advances f over the first bytes of p, up to the end of the current header or payload, and returns their number. p must not
// be empty.
func (f *frameReader) step(p []byte) int {
	if f.left > 0 {
		n := min(f.left, len(p))
		f.left -= n
		return n
	}
	n := copy(f.header[f.have:], p)
	if f.have += n; f.have == frameHeader {
		f.begin()
	}
	return n
}

// begin moves on to the payload of a frame. f.header must be complete. It sets f.left to the payload's length, and notes whether
// a header block continues.
func (f *frameReader) begin() {
	f.have, f.opened = 0, true
	f.left = int(f.header[0])<<16 | int(f.header[1])<<8 | int(f.header[2])
	switch f.header[3] {
	case typeHeaders, typePushPromise, typeContinuation:
		f.block = f.header[4]&flagEndHeaders == 0
	}
}

// pass takes all of p for passed.
func (f *frameReader) pass(p []byte) {
	for len(p) > 0 {
		p = p[f.step(p):]
	}
}

// toGap returns how many bytes of p pass until there is room for a frame, all if there is none in p, and
// takes them for passed.
func (f *frameReader) toGap(p []byte) (n int) {
	for !f.gap() && n < len(p) {
		n += f.step(p[n:])
	}
	return n
}

// wanted returns how many bytes may be read without passing over a gap.
func (f *frameReader) wanted() int {
	if f.left > 0 {
		return f.left
	}
	return frameHeader - f.have
}
