package httpvalue

import (
	"encoding/json/jsontext"
	"errors"
	"io"
	"strings"
)

// A field is a top-level field of a JSON object.
type field struct {
	value Value
	items int
}

// newDecoder accepts duplicate names, because some servers take the first one and others the last.
func newDecoder(text string) *jsontext.Decoder {
	return jsontext.NewDecoder(strings.NewReader(text), jsontext.AllowDuplicateNames(true))
}

// isOneValue reports whether text is valid JSON, with nothing after its first value.
func isOneValue(text string) bool {
	d := newDecoder(text)
	if d.SkipValue() != nil {
		return false
	}
	_, err := d.ReadToken()
	return errors.Is(err, io.EOF)
}

// eachField yields the fields with this name. object is a valid JSON object, or empty.
func eachField(object, name string, yield func(field) bool) {
	if object == "" {
		return
	}
	d := newDecoder(object)
	for _, err := d.ReadToken(); err == nil && d.PeekKind() == '"'; {
		if spelling, _ := d.ReadToken(); !isSpelling(spelling.String(), name) {
			err = d.SkipValue()
		} else if !yield(readField(d)) {
			return
		}
	}
}

// readField reads the next value of d.
func readField(d *jsontext.Decoder) field {
	token, _ := d.ReadToken()
	switch token.Kind() {
	case '[':
		return field{Value{composite: true}, skipUntil(d, ']')}
	case '{':
		return field{Value{composite: true}, skipUntil(d, '}') / 2} // names and values
	case 'n':
		return field{}
	default:
		text := token.String()
		return field{Value{Raw: text}, 1 + strings.Count(text, ",")}
	}
}

// skipUntil reads the rest of an array or an object, and returns how many values that has.
func skipUntil(d *jsontext.Decoder, end jsontext.Kind) (values int) {
	for d.PeekKind() != end && d.SkipValue() == nil {
		values++
	}
	_, _ = d.ReadToken()
	return values
}
