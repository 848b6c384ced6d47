package modelapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
)

// A Source says where a number of tokens comes from.
type Source string

// The sources.
const (
	Reported  Source = "usage"       // the server reported it
	Estimated Source = "estimate"    // at least a part is estimated from the prompt and the output
	Unknown   Source = "reservation" // there is no number, so the reservation stays
)

// An Answer is the body of a successful response. It counts the tokens while it is read, in a
// fixed amount of memory however long the body and its lines are.
type Answer struct {
	body    lookahead
	ctx     context.Context // of the request; nil: unknown
	tally   tally
	scanner scanner
	event   event // the one being read
	line    sseLine
	filter  *usageFilter // nil: the body passes unchanged
	done    bool         // the last event was OpenAI's [DONE]
	err     error        // that ended the body
}

// ReadAnswer replaces the body of res, the response to req, with an Answer and returns that. With
// removeUsage a stream loses the event that [AskForUsage] causes. The caller reads and closes
// res.Body as before. A compressed body is left alone, so its tokens are Unknown.
func ReadAnswer(res *http.Response, req Request, removeUsage bool) *Answer {
	a := &Answer{body: lookahead{ReadCloser: res.Body}, tally: tally{request: req}}
	a.scanner.visit = a.visit
	if res.Request != nil {
		a.ctx = res.Request.Context()
	}
	media, coding := strings.ToLower(res.Header.Get("Content-Type")), res.Header.Get("Content-Encoding")
	if coding != "" && !strings.EqualFold(coding, "identity") {
		return a
	}
	a.tally.stream = strings.HasPrefix(media, "text/event-stream") || req.Stream && !strings.Contains(media, "json")
	if a.tally.stream && removeUsage {
		a.filter = new(usageFilter)
		res.Header.Del("Content-Length")
		res.ContentLength = -1
	}
	res.Body = a
	return a
}

// Used returns the tokens of the prompt and the output together, by what was read so far. Where a
// stream's usage is missing or behind its text, it estimates the rest. It must not be called during
// a Read.
func (a *Answer) Used() (uint32, Source) {
	tokens, source, _ := a.UsedByKind()
	return tokens.Total(), source
}

// UsedByKind is like Used, but keeps the kinds of tokens apart. source is that of their total.
// guessed says that the server reported only a total, which was divided by the prompt's estimate.
func (a *Answer) UsedByKind() (tokens Usage, source Source, guessed bool) {
	t := a.soFar()
	// Some servers begin a response at once, and send white space until its JSON is ready.
	if a.interrupted() && !t.call.failed && !t.stream && a.scanner.depth == 0 && !a.scanner.closed {
		return Usage{Input: t.request.Prompt}, Estimated, false
	}
	tokens, source = t.used()
	return tokens, source, t.guessed || t.call.guessesKinds(t.request)
}

// Extras returns what the response has reported about surcharges so far.
func (a *Answer) Extras() Extras {
	t := a.soFar()
	tokens, _ := t.current()
	return t.extras.plus(t.call.surcharged(t.request, tokens))
}

// soFar returns the tally as it would be if the response ended here.
func (a *Answer) soFar() tally {
	t := a.tally
	if a.event != (event{}) {
		t.add(&a.event)
	}
	if a.interrupted() && !a.canceled() && (t.stream || !a.scanner.closed && !t.call.hasReport()) {
		t.call.failed = true
	}
	return t
}

// Seen returns an estimate from the known prompt and the output so far, for an Unknown answer.
func (a *Answer) Seen() uint32 {
	return bounded(int64(a.tally.request.KnownPrompt) + tokensOf(a.tally.call.text))
}

// interrupted reports whether reading failed in the middle of the body.
func (a *Answer) interrupted() bool { return a.err != nil && !errors.Is(a.err, io.EOF) }

// canceled reports whether the caller has lost interest. A deadline is the server's failure instead.
func (a *Answer) canceled() bool { return a.ctx != nil && errors.Is(a.ctx.Err(), context.Canceled) }

// Fail notes that the caller gives up on the server, so the call costs nothing if it has no output.
func (a *Answer) Fail() { a.tally.call.failed = true }

// Complete reports whether the count is final although the body may not have been read to its end.
// Clients don't wait for that end, so this is the last moment to settle before their next request.
//
// A further model call may follow the last event of a stream, so Complete waits a moment to see
// whether the body ends. If nothing comes, OpenAI's [DONE] is final unless the model calls a tool.
func (a *Answer) Complete() bool {
	switch {
	case !a.tally.stream:
		return a.scanner.closed && (a.tally.calls > 0 || a.tally.call.hasReport())
	case !a.tally.call.ended || a.event != (event{}):
		return false
	}
	if a.err != nil {
		return true
	}
	if a.body.wait() {
		return a.body.ended()
	}
	return a.done && !a.tally.call.callsTool
}

// Read returns more of the body, and counts the tokens in it. It reads the underlying body once at
// most, so it may return 0 and nil.
func (a *Answer) Read(b []byte) (int, error) {
	f := a.filter
	if f == nil {
		n := a.fill(b)
		return n, a.err
	}
	if f.holdsFinish() && f.ready.Len() == 0 && a.err == nil && !a.body.wait() {
		f.releaseFinish()
	}
	if f.ready.Len() == 0 && a.err == nil {
		a.fill(b)
	}
	n, _ := f.ready.Read(b)
	if f.ready.Len() > 0 {
		return n, nil
	}
	return n, a.err
}

// Close closes the underlying body.
func (a *Answer) Close() error { return a.body.Close() }

// fill reads from the underlying body into b, and scans what it gets.
func (a *Answer) fill(b []byte) (n int) {
	n, a.err = a.body.Read(b)
	if !a.tally.stream {
		a.scanner.write(b[:n])
		return n
	}
	for _, c := range b[:n] {
		a.next(c)
	}
	if a.err != nil && a.filter != nil {
		a.endEvent()
		a.filter.releaseFinish()
	}
	return n
}

func (a *Answer) visit(t *token) {
	a.event.visit(t)
	if a.tally.stream || t.kind != objectEnd || len(t.path) > 0 {
		return
	}
	if t.depth > 0 { // in an array of answers, which llama.cpp sends for several choices
		a.tally.nextCall()
	}
	a.tally.add(&a.event)
	a.event = event{}
}

// An sseLine is the line of server-sent events that is being read.
type sseLine struct {
	field   []byte // its first bytes, up to the colon
	value   []byte // the first bytes after the colon, unless the field is data
	inValue bool
	afterCR bool // the last byte was a carriage return
}

// next scans the next byte of a stream, and passes the values of data lines to the scanner.
func (a *Answer) next(c byte) {
	line := &a.line
	restOfBreak := c == '\n' && line.afterCR
	line.afterCR = c == '\r'
	if a.filter != nil {
		a.filter.add(c, restOfBreak)
	}
	switch {
	case restOfBreak:
	case c == '\r' || c == '\n':
		a.endLine()
	case !line.inValue && c == ':':
		line.inValue = true
	case !line.inValue:
		line.field = appendShort(line.field, c)
	case string(line.field) == "data":
		a.scanner.next(c)
	default:
		line.value = appendShort(line.value, c)
	}
}

func appendShort(b []byte, c byte) []byte {
	if len(b) < maxText {
		return append(b, c)
	}
	return b
}

func (a *Answer) endLine() {
	line := &a.line
	switch field := string(line.field); {
	case field == "" && !line.inValue:
		a.endEvent()
	case field == "" && a.filter != nil:
		a.filter.endComment()
	case field == "error", field == "event" && strings.TrimSpace(string(line.value)) == "error":
		a.event.failed = true
	}
	line.field, line.value, line.inValue = line.field[:0], line.value[:0], false
}

func (a *Answer) endEvent() {
	summary := a.tally.call.isSummary(&a.event)
	if a.event != (event{}) {
		a.tally.add(&a.event)
		a.done = a.event.done
	}
	if a.filter != nil {
		a.filter.endEvent(&a.event, summary)
	}
	a.event = event{}
	a.scanner.reset()
}
