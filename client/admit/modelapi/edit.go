package modelapi

import (
	"bytes"
	"encoding/json"
	"io"
)

// An Edit replaces the bytes from Start to End of a body with Text. The zero Edit changes nothing.
type Edit struct {
	Start, End int
	Text       string
}

// Len returns the length that a body of n bytes has after the edit.
func (e Edit) Len(n int) int { return n - (e.End - e.Start) + len(e.Text) }

// Read copies the edited body, from offset on, into b. It returns io.EOF at the end. The edited
// body is never built, as that would double the memory that a prompt takes.
func (e Edit) Read(b, body []byte, offset int) (int, error) {
	afterText := e.Start + len(e.Text)
	switch {
	case offset >= e.Len(len(body)):
		return 0, io.EOF
	case offset < e.Start:
		return copy(b, body[offset:e.Start]), nil
	case offset < afterText:
		return copy(b, e.Text[offset-e.Start:]), nil
	}
	return copy(b, body[e.End+offset-afterText:]), nil
}

// AskForUsage returns the edit that sets stream_options.include_usage to true in the body of a
// request. It returns false if the body or its stream_options is not a JSON object.
func AskForUsage(body []byte) (Edit, bool) {
	const options = `{"include_usage":true}`
	start := len(body) - len(bytes.TrimLeft(body, whitespace))
	if !json.Valid(body) || body[start] != '{' {
		return Edit{}, false
	}
	edit, found := setMember(body, start, "stream_options", options)
	switch {
	case !found || body[edit.Start] == 'n': // null
		return edit, true
	case body[edit.Start] != '{':
		return Edit{}, false
	}
	edit, _ = setMember(body, edit.Start, "include_usage", "true")
	return edit, true
}

const whitespace = " \t\r\n"

// setMember returns the edit that sets a member of the object at body[start], and whether the
// object has that member already. Of several with the name it changes the last, and a new one goes
// at the end. body must be valid JSON.
func setMember(body []byte, start int, name, value string) (edit Edit, found bool) {
	end, separator := start+1, ""
	for at := skip(body, end); body[at] != '}'; at = skip(body, end) {
		nameEnd := endOfString(body, at)
		valueStart := skip(body, nameEnd)
		end, separator = endOfValue(body, valueStart), ","
		if isString(body[at:nameEnd], name) {
			edit, found = Edit{valueStart, end, value}, true
		}
	}
	if !found {
		edit = Edit{end, end, separator + `"` + name + `":` + value}
	}
	return edit, found
}

// skip returns the first position from at on that has no white space, comma or colon.
func skip(body []byte, at int) int {
	return len(body) - len(bytes.TrimLeft(body[at:], whitespace+",:"))
}

// endOfString returns the position after the string that begins at body[at].
func endOfString(body []byte, at int) int {
	for at++; body[at] != '"'; at++ {
		if body[at] == '\\' {
			at++
		}
	}
	return at + 1
}

// endOfValue returns the position after the value of a member, which begins at body[at].
func endOfValue(body []byte, at int) int {
	for depth := 0; ; at++ {
		switch body[at] {
		case '"':
			at = endOfString(body, at) - 1
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth < 0 {
				return at
			}
		case ',', ' ', '\t', '\r', '\n':
			if depth == 0 {
				return at
			}
		}
	}
}

// isString reports whether quoted, a JSON string, has the value want, which must be ASCII.
func isString(quoted []byte, want string) bool {
	inner := quoted[1 : len(quoted)-1]
	if len(inner) <= len(want) || len(inner) > len(want)*len(`\u0000`) || !bytes.Contains(inner, []byte(`\u`)) {
		return string(inner) == want
	}
	var text string
	return json.Unmarshal(quoted, &text) == nil && text == want
}
