package modelapi

import (
	"bytes"
	"io"
	"net/http"
	"strings"
)

// maxHeld is how many bytes of an unfinished event an Answer keeps back, as long as it may be the one to remove.
const maxHeld = 64 << 10

// A Source says where a number of tokens comes from.
type Source string

// The sources.
const (
	Reported  Source = "usage"       // the server has said it
	Estimated Source = "estimate"    // the prompt and what was seen of a stream
	Unknown   Source = "reservation" // there is no number, so what was reserved stays
)

// An Answer is the body of a successful response, which notes the usage while it is read. Its memory is bounded,
// however long the body and its lines are.
type Answer struct {
	io.ReadCloser
	prompt  uint32
	stream  bool
	usage   usage
	scanner scanner

	// Of a stream:
	field   []byte // the first bytes of the line under way, up to its colon
	inValue bool   // that colon has come
	afterCR bool   // the last byte was a carriage return

	// Of a stream whose usage is removed:
	remove  bool
	held    []byte       // the event under way; clients do nothing with an event before its end
	passing bool         // that event is too long to be held
	removed bool         // the last event was removed
	ready   bytes.Buffer // what Read returns next
	err     error        // and after that
}

// ReadAnswer replaces the body of res, the response to req, by an Answer and returns that. With removeUsage a stream loses the
// event that [AskForUsage] causes. It reads nothing yet. A compressed body is not replaced, so its Answer sees nothing and Used
// returns Unknown. The caller reads and closes res.Body as before, and then asks Used.
func ReadAnswer(res *http.Response, req Request, removeUsage bool) *Answer {
	a := &Answer{ReadCloser: res.Body, prompt: req.Prompt}
	a.scanner.visit = a.usage.visit
	media, coding := strings.ToLower(res.Header.Get("Content-Type")), res.Header.Get("Content-Encoding")
	if coding != "" && !strings.EqualFold(coding, "identity") {
		return a // which nobody reads
	}
	a.stream = strings.HasPrefix(media, "text/event-stream") || req.Stream && !strings.Contains(media, "json")
	if a.remove = a.stream && removeUsage; a.remove {
		res.Header.Del("Content-Length")
		res.ContentLength = -1
	}
	res.Body = a
	return a
}

// Used returns the tokens of prompt and answer together, by what was read so far, and where the number comes from. For a
// stream whose usage is missing or behind its text, it estimates the rest. It returns 0 and Unknown for a body that is no
// stream and has had no usage. It must not be called during a Read.
func (a *Answer) Used() (uint32, Source) {
	u := a.usage
	u.endEvent()
	switch {
	case u.reported && u.timings && u.severalChoices:
		return bounded(max(u.prompt(), int64(a.prompt)) + max(u.output, tokensOf(u.text))), Estimated
	case !a.stream && u.reported:
		return bounded(u.sum()), Reported
	case !a.stream:
		return 0, Unknown
	}
	estimated := tokensOf(u.since)
	if u.total == 0 && u.prompt() == 0 {
		estimated += int64(a.prompt)
	}
	if estimated > 0 || !u.reported {
		return bounded(u.sum() + estimated), Estimated
	}
	return bounded(u.sum()), Reported
}

// Complete reports whether the last event, or a whole body with a usage, has been read. Clients do not wait for more.
func (a *Answer) Complete() bool {
	return a.usage.ended && a.stream || !a.stream && a.scanner.closed && a.usage.reported
}

// Read returns more of the body, and notes the usage in it. If the usage event is to be removed, it holds each event back
// until its end, up to maxHeld bytes. It reads the underlying body once at most, so it may return 0 and nil.
func (a *Answer) Read(b []byte) (int, error) {
	if !a.remove {
		n, err := a.ReadCloser.Read(b)
		a.note(b[:n])
		return n, err
	}
	if a.ready.Len() == 0 && a.err == nil {
		var n int
		n, a.err = a.ReadCloser.Read(b)
		if a.note(b[:n]); a.err != nil {
			a.endEvent()
		}
	}
	n, _ := a.ready.Read(b)
	if a.ready.Len() > 0 {
		return n, nil
	}
	return n, a.err
}

// note scans b, the next bytes of the body, for their usage. It does not keep b. If a.remove is set, the bytes that the client
// may get go to a.ready.
func (a *Answer) note(b []byte) {
	if !a.stream {
		a.scanner.write(b)
		return
	}
	for _, c := range b {
		a.next(c)
	}
}

// next takes c, the next byte of a stream of server-sent events, and passes the values of data lines to the scanner. If
// a.remove is set, it keeps c in a.held until the event ends or exceeds maxHeld; what the client may get then goes to a.ready.
func (a *Answer) next(c byte) {
	restOfBreak := c == '\n' && a.afterCR
	a.afterCR = c == '\r'
	if restOfBreak && len(a.held) == 0 { // it goes where its line has gone
		if a.remove && !a.removed {
			a.ready.WriteByte(c)
		}
		return
	}
	if a.removed = false; a.remove {
		if a.held = append(a.held, c); a.passing || len(a.held) > maxHeld {
			a.passing = true
			a.release()
		}
	}
	switch {
	case restOfBreak:
	case c == '\r' || c == '\n':
		a.endLine()
	case a.inValue:
		if string(a.field) == "data" {
			a.scanner.next(c)
		}
	case c == ':':
		a.inValue = true
	case len(a.field) < maxText:
		a.field = append(a.field, c)
	}
}

// endLine ends a line of a stream: call it once for each line break, after the break is in a.held if a.remove is set. For an
// empty line it calls endEvent. A comment at the start of an event goes to a.ready at once.
func (a *Answer) endLine() {
	switch {
	case len(a.field) == 0 && !a.inValue:
		a.endEvent()
	case len(a.held) > 0 && a.held[0] == ':': // a comment, which keeps the connection alive
		a.release()
	}
	a.field, a.inValue = a.field[:0], false
}

// endEvent counts the event under way in a.usage, and resets the scanner for the next. It moves the held bytes to a.ready, but
// drops them if the event has a usage and no choices, and none of it has been passed on yet.
func (a *Answer) endEvent() {
	e := a.usage.endEvent()
	a.scanner.reset()
	if a.removed = e.usage && !e.choices && !a.passing; a.removed {
		a.held = a.held[:0]
	}
	a.passing = false
	a.release()
}

func (a *Answer) release() {
	a.ready.Write(a.held)
	a.held = a.held[:0]
}
