package contract

import (
	"encoding/json"
	"net/http"
	"strconv"
)

// An Error is a failure as the contract has it. Encoded as JSON it is the error of a failed task. The body of
// an HTTP response has another shape: see Body.
type Error struct {
	Code Code `json:"code"`
	// Message is shown to end users: no stack trace, no inner detail, no key.
	// Empty: the catalogue's default.
	Message string `json:"message"`
}

// Error returns the code and the message, as they are sent.
func (e Error) Error() string {
	e = e.complete()
	return string(e.Code) + ": " + e.Message
}

// Status returns the HTTP status of the code; 500 if the catalogue does not have the code.
func (e Error) Status() int {
	entry, _ := Lookup(e.complete().Code)
	return entry.Status
}

// Body returns the error as the body of an HTTP response, with the default message if e has none. A code that
// the catalogue does not have becomes internal_error.
func (e Error) Body() Body {
	e = e.complete()
	return Body{Error: e.Code, Message: e.Message}
}

// complete returns e as it is sent: an empty message becomes the default. An unknown code becomes
// internal_error with its default message, as nothing says that the message of an unknown code suits an end
// user.
func (e Error) complete() Error {
	entry, ok := Lookup(e.Code)
	if !ok {
		entry, _ = Lookup(InternalError)
		return Error{entry.Code, entry.Message}
	}
	if e.Message == "" {
		e.Message = entry.Message
	}
	return e
}

// A Body is the body of every error response.
type Body struct {
	Success bool   `json:"success"` // always false
	Error   Code   `json:"error"`
	Message string `json:"message"`
}

// Encode returns the body as one line of JSON, with the line end.
func (b Body) Encode() []byte {
	line, _ := json.Marshal(b) // cannot fail: a bool and two strings
	return append(line, '\n')
}

// WriteError sends e as the response to a request: the status of its code, the contract's body, and
// Cache-Control: no-store. A 401 gets a challenge, see [SetChallenge]. The response must not have begun.
//
// Set X-RateLimit-*, Retry-After and X-Request-Id on w before the call: headers stay as they are, except
// those that describe another body.
func WriteError(w http.ResponseWriter, e Error) {
	WriteErrorBody(w, e, "application/json", e.Body().Encode())
}

// WriteErrorBody sends body, whose media type is contentType, as the response to a request, with the status of e's code and
// Cache-Control: no-store. A 401 gets a challenge. Headers that were set on w stay, except those that describe another body. The
// response must not have begun. Unlike [WriteError], it does not send the message of e.
func WriteErrorBody(w http.ResponseWriter, e Error, contentType string, body []byte) {
	h := w.Header()
	deleteBodyHeaders(h)
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Type", contentType)
	h.Set("Content-Length", strconv.Itoa(len(body)))
	status := e.Status()
	if status == http.StatusUnauthorized {
		SetChallenge(h)
	}
	w.WriteHeader(status)
	_, _ = w.Write(body) // fails only if the client has gone
}

// ParseBody reads b as an error body. It returns false unless b has exactly the contract's shape: one JSON
// object in valid UTF-8 with the members success, error and message, each once, and no other; success is
// false, error is a code of the catalogue, and message is a string.
//
// It is strict because it decides whether an upstream's error may pass untouched: an unknown member could
// hold a stack trace. The caller bounds the length of b, and compares the status of the code with that of the
// response.
func ParseBody(b []byte) (Body, bool) {
	var body struct { // nil: missing or null
		Success *bool   `json:"success"`
		Error   Code    `json:"error"`
		Message *string `json:"message"`
	}
	if !decodeObject(b, &body) || body.Success == nil || *body.Success || body.Message == nil {
		return Body{}, false
	}
	if _, known := Lookup(body.Error); !known {
		return Body{}, false
	}
	return Body{Error: body.Error, Message: *body.Message}, true
}
