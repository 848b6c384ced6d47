package gateway

import (
	"encoding/binary"
	"io"
	"net/http"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// maxBody returns the size in bytes of the largest body that the caller may send, or 0 if there is no
// limit. Without a policy file it is known only once the nodes have decided.
func (c *caller) maxBody() int64 {
	if c.standIn {
		return c.nodesMaxBody
	}
	most := c.Tier.MaxBody()
	if c.visitorsMaxBody > 0 && (most == 0 || most > c.visitorsMaxBody) {
		return c.visitorsMaxBody
	}
	return most
}

// bodyRefusal returns an error if the body is already known to be too large. Any other body is cut off
// while it is forwarded.
func (x *exchange) bodyRefusal() *contract.Error {
	if most := x.caller.maxBody(); most > 0 && max(x.request.ContentLength, x.bufferedBytes) > most {
		return &contract.Error{Code: contract.PayloadTooLarge}
	}
	return nil
}

// applyNodesMaxBody takes max_body from the nodes' decision d, if the gateway has no policy file.
func (x *exchange) applyNodesMaxBody(d *client.Decision) {
	if x.caller.standIn && x.static == nil {
		x.caller.nodesMaxBody = d.MaxBody
		x.static = x.bodyRefusal()
	}
}

// limitBody returns a body that fails with *http.MaxBytesError once it exceeds the caller's max_body.
func (x *exchange) limitBody(body io.ReadCloser) io.ReadCloser {
	switch most := x.caller.maxBody(); {
	case most == 0:
		return body
	case x.hasEndlessUpload():
		return &messageLimit{ReadCloser: body, most: most}
	default:
		// MaxBytesReader would change the header of a writer, which belongs to another goroutine.
		return http.MaxBytesReader(nil, body, most)
	}
}

// A messageLimit limits the size of each message in a gRPC stream. It buffers nothing.
type messageLimit struct {
	io.ReadCloser
	most int64

	prefix [5]byte // of the next message: a flag, and the length
	filled int     // bytes of prefix
	left   int64   // bytes of the current message that are still to come
}

// Read fails at the prefix of a message that is too large, and returns none of that message.
func (l *messageLimit) Read(b []byte) (int, error) {
	n, err := l.ReadCloser.Read(b)
	for at := 0; at < n; {
		if l.left > 0 {
			skipped := min(l.left, int64(n-at))
			at, l.left = at+int(skipped), l.left-skipped
			continue
		}
		copied := copy(l.prefix[l.filled:], b[at:n])
		if l.filled += copied; l.filled == len(l.prefix) {
			l.filled, l.left = 0, int64(binary.BigEndian.Uint32(l.prefix[1:]))
		}
		if l.left > l.most {
			return at, &http.MaxBytesError{Limit: l.most}
		}
		at += copied
	}
	return n, err
}
