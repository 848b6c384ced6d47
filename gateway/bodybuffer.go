package gateway

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/gateway/internal/budget"
	"github.com/overten/sluice/internal/web/httpvalue"
)

var errBodyEvicted = errors.New("the body was dropped because the memory for bodies is full")

// A bodyBuffer holds a request's body from its upload until it has been sent to the upstream.
// The memory budget may evict it at any time, from another goroutine.
type bodyBuffer struct {
	claim *budget.Claim
	size  int64 // of the body as the client has sent it

	mu      sync.Mutex               // guards the rest; never held while claim is used
	client  *http.ResponseController // set during the upload
	body    httpvalue.Body
	offset  int // of the next Read
	evicted bool
}

// newBodyBuffer returns an empty buffer. The caller must close it.
func newBodyBuffer(memory *budget.Budget, owner string) *bodyBuffer {
	b := new(bodyBuffer)
	b.claim = memory.NewClaim(owner, b.evict)
	return b
}

func (b *bodyBuffer) evict() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.body, b.evicted = httpvalue.Body{}, true
	if b.client != nil {
		_ = b.client.SetReadDeadline(time.Unix(1, 0)) // in the past, to interrupt the upload
	}
}

// upload reads the whole body from the client's connection. It fails if that takes longer than timeout.
func (b *bodyBuffer) upload(from io.Reader, client *http.ResponseController, timeout time.Duration) (string, error) {
	_ = client.SetReadDeadline(time.Now().Add(timeout))
	b.mu.Lock()
	b.client = client
	b.mu.Unlock()

	text := claimedText{claim: b.claim}
	var err error
	b.size, err = io.CopyBuffer(&text, struct{ io.Reader }{from}, make([]byte, 4<<10))

	b.mu.Lock()
	defer b.mu.Unlock()
	if b.client = nil; b.evicted {
		return "", errBodyEvicted
	}
	if err == nil {
		_ = client.SetReadDeadline(time.Time{})
	}
	return text.text.String(), err
}

// A claimedText is a growing text whose memory counts in a claim.
type claimedText struct {
	text  strings.Builder
	claim *budget.Claim
}

func (t *claimedText) Write(p []byte) (int, error) {
	if t.text.Write(p); !t.claim.Resize(int64(t.text.Len())) {
		return 0, errBodyEvicted
	}
	return len(p), nil
}

// store sets the body that Read returns.
func (b *bodyBuffer) store(body httpvalue.Body) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.evicted {
		b.body = body
	}
}

// load returns the body, or false if it was evicted. A nil buffer has an empty body. Don't keep the
// result across a wait, or eviction can't free it.
func (b *bodyBuffer) load() (httpvalue.Body, bool) {
	if b == nil {
		return httpvalue.Body{}, true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.body, !b.evicted
}

// Read frees the memory as soon as it has returned the last byte, because a response may take minutes.
func (b *bodyBuffer) Read(p []byte) (int, error) {
	n, err := b.next(p)
	if err != nil {
		b.claim.Close()
	}
	return n, err
}

func (b *bodyBuffer) next(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.evicted {
		return 0, errBodyEvicted
	}
	n := copy(p, b.body.String()[b.offset:])
	if b.offset += n; b.offset < len(b.body.String()) {
		return n, nil
	}
	b.body, b.offset = httpvalue.Body{}, 0
	return n, io.EOF
}

// Close gives the memory back to the budget. b may be nil.
func (b *bodyBuffer) Close() error {
	if b != nil {
		b.claim.Close()
	}
	return nil
}
