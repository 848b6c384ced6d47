package tokens

import (
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/gateway/internal/budget"
)

// PromptSilence is how long a client may pause while it uploads a prompt.
const PromptSilence = time.Minute

// A promptBuffer holds a prompt, and its claim on the budget for prompts:
//
//	state                            if the claim is evicted
//	being uploaded                   the upload is interrupted, and the client gets 503
//	not completely sent upstream     sending fails, and the client gets 503
//	sent, kept for a second attempt  only that attempt would fail (a spare claim)
//	sent and answered                nothing: the memory is free already
type promptBuffer struct {
	claim *budget.Claim

	mu       sync.Mutex               // guards the rest; never held while claim is used
	client   *http.ResponseController // set during the upload
	data     []byte
	dropped  bool // data is gone
	missed   bool // a reader needed data after that
	sent     bool // the latest reader has reached its end
	answered bool // the upstream's response has begun
}

// newPromptBuffer returns the buffer for an upload from client. The caller must close it.
func newPromptBuffer(b *budget.Budget, owner string, client *http.ResponseController) *promptBuffer {
	p := &promptBuffer{client: client}
	p.claim = b.NewClaim(owner, p.drop)
	return p
}

func (p *promptBuffer) drop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.data, p.dropped = nil, true
	if p.client != nil {
		_ = p.client.SetReadDeadline(time.Unix(1, 0)) // in the past, to interrupt the read
	}
}

// close frees the memory. It may be called more than once.
func (p *promptBuffer) close() {
	p.claim.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.data, p.dropped = nil, true
}

// awaitMore sets the deadline for the next read of the upload. end is that of the whole upload.
func (p *promptBuffer) awaitMore(end time.Time) {
	if soon := time.Now().Add(PromptSilence); soon.Before(end) {
		end = soon
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.dropped {
		_ = p.client.SetReadDeadline(end)
	}
}

// endUpload takes the result of reading the upload, and keeps data unless it returns an error.
func (p *promptBuffer) endUpload(data []byte, err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	client := p.client
	p.client = nil
	if p.dropped {
		return ErrEvicted
	}
	if err == nil {
		p.data = data
		_ = client.SetReadDeadline(time.Time{})
	}
	return err
}

// bytes returns the prompt, or false if it was dropped. Don't keep the result across a wait, or
// eviction can't free it.
func (p *promptBuffer) bytes() ([]byte, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.data, !p.dropped
}

// wasMissed reports whether sending the prompt failed because it was dropped.
func (p *promptBuffer) wasMissed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.missed
}

// noteAnswer frees the memory as soon as the prompt is completely sent: an answer may stream for
// minutes, and no further attempt follows it.
func (p *promptBuffer) noteAnswer() {
	p.mu.Lock()
	p.answered = true
	sent := p.sent
	p.mu.Unlock()
	if sent {
		p.close()
	}
}

func (p *promptBuffer) noteSent() {
	p.mu.Lock()
	p.sent = true
	answered := p.answered
	p.mu.Unlock()
	if answered {
		p.close()
	} else {
		p.claim.MarkSpare()
	}
}

// open returns a reader of the edited prompt, for one attempt to send it.
func (p *promptBuffer) open(edit modelapi.Edit) io.Reader {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent = false
	return &promptReader{prompt: p, edit: edit}
}

// A promptReader refers to the bytes only through their buffer, because the transport keeps it
// until the response has ended.
type promptReader struct {
	prompt *promptBuffer
	edit   modelapi.Edit
	offset int
	ended  bool
}

func (r *promptReader) Read(b []byte) (int, error) {
	if r.ended {
		return 0, io.EOF
	}
	p := r.prompt
	data, ok := p.bytes()
	if !ok {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.missed = true
		return 0, ErrEvicted
	}
	n, err := r.edit.Read(b, data, r.offset)
	r.offset += n
	if r.ended = r.offset == r.edit.Len(len(data)); r.ended {
		p.noteSent()
	}
	return n, err
}
