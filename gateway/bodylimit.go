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
	return c.planMaxBody
}

// findMaxBody notes the max_body of the caller's plan, or that of a visitor's address if it is smaller.
func (c *caller) findMaxBody(r *rules) {
	c.planMaxBody = c.MaxBody(r.Policy)
	if most := r.anonymous.Local.MaxBody(); c.Visitor && most > 0 && (c.planMaxBody == 0 || c.planMaxBody > most) {
		c.planMaxBody = most
	}
}

// bodyRejection returns an error if a body of at least this size is too large. A body whose size isn't
// known yet is cut off while it is forwarded.
func (c *caller) bodyRejection(size int64) *contract.Error {
	if most := c.maxBody(); most > 0 && size > most {
		return &contract.Error{Code: contract.PayloadTooLarge}
	}
	return nil
}

// applyNodesMaxBody takes max_body from the nodes' decision d, if the gateway has no policy file.
func (q *inquiry) applyNodesMaxBody(d *client.Decision) {
	if q.caller.standIn && q.rejection == nil {
		q.caller.nodesMaxBody = d.MaxBody
		q.rejection = q.caller.bodyRejection(max(q.in.bodySize(), q.reading.bytes))
	}
}

// limitBody returns a body that fails with *http.MaxBytesError once it exceeds most bytes. 0 is no limit.
func (in *request) limitBody(body io.ReadCloser, most int64) io.ReadCloser {
	switch {
	case most == 0:
		return body
	case in.hasEndlessUpload():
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
