package template

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"
)

const (
	jsonType  = "application/json"
	plainType = "text/plain; charset=utf-8"
)

// A Body is a compiled body with its content type.
type Body struct {
	Text
	Type string
}

// LiteralBody returns a Body without placeholders. contentType may be empty.
func LiteralBody(text, contentType string) *Body {
	if json.Valid([]byte(text)) {
		return &Body{Literal(text), cmp.Or(contentType, jsonType)}
	}
	return &Body{Literal(text), cmp.Or(contentType, plainType)}
}

// ParseBody compiles a body. contentType may be empty.
func ParseBody(text, contentType string) (*Body, error) {
	t, err := Parse(text)
	if err != nil {
		return nil, err
	}
	notJSON := t.checkJSON()
	switch {
	case notJSON == nil && (contentType == "" || strings.Contains(strings.ToLower(contentType), "json")):
		return &Body{t, cmp.Or(contentType, jsonType)}, t.markJSONValues()
	case contentType == "" && strings.HasPrefix(strings.TrimSpace(text), "{"):
		return nil, errors.New("begins with { but is not valid JSON (" + notJSON.Error() + "): correct it, or add type to send it as it is")
	}
	return &Body{t, cmp.Or(contentType, plainType)}, nil
}

// checkJSON returns an error unless t is JSON with null in place of each placeholder.
func (t *Text) checkJSON() error {
	var sample []byte
	for i := range t.parts {
		sample = append(append(sample, t.parts[i].before...), "null"...)
	}
	return json.Unmarshal(append(sample, t.tail...), new(json.RawMessage))
}

// markJSONValues marks the placeholders that are outside the strings of t, which must be JSON. It
// fails if the value of another one could break its string.
func (t *Text) markJSONValues() error {
	var inString, escaped bool
	for i := range t.parts {
		p := &t.parts[i]
		for _, c := range []byte(p.before) {
			inString, escaped = inString != (c == '"' && !escaped), c == '\\' && !escaped
		}
		switch {
		case escaped:
			return &SyntaxError{p.Placeholder, errors.New("remove the backslash in front of it. For a literal ${, write $${")}
		case inString && p.Name == Usage:
			return &SyntaxError{p.Placeholder, errors.New("it is a JSON object, so remove the quotes around it")}
		}
		p.isJSON = !inString
	}
	return nil
}
