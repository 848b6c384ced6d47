package template

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A Text is a compiled text with placeholders. The zero Text is empty.
type Text struct {
	parts []part
	tail  string // what follows the last placeholder
}

// A part is a placeholder with the literal text in front of it.
type part struct {
	before string
	Placeholder
	isJSON bool // it stands for a whole JSON value
}

// Literal returns a Text without placeholders, whatever text contains.
func Literal(text string) Text { return Text{tail: text} }

// A SyntaxError describes a placeholder that can't be read.
type SyntaxError struct {
	Placeholder
	Fix error
}

func (e *SyntaxError) Error() string {
	return fmt.Sprintf("%.80q is not a valid placeholder: %v", e.Source, e.Fix)
}

// Parse compiles text. The error is a *SyntaxError.
func Parse(text string) (Text, error) {
	var t Text
	var literal strings.Builder
	for line := 0; ; {
		before, rest, found := strings.Cut(text, "${")
		if !found {
			t.tail = literal.String() + text
			return t, nil
		}
		line += strings.Count(before, "\n")
		if literal.WriteString(before); strings.HasSuffix(before, "$") { // $${
			literal.WriteByte('{')
			text = rest
			continue
		}
		end := strings.IndexAny(rest, "}\"\n")
		if end < 0 || rest[end] != '}' {
			source, _, _ := strings.Cut("${"+rest, "\n")
			return Text{}, &SyntaxError{Placeholder{Source: source, Line: line}, errUnclosed}
		}
		p, err := parsePlaceholder(rest[:end])
		if p.Line = line; err != nil {
			return Text{}, &SyntaxError{p, err}
		}
		t.parts, text = append(t.parts, part{before: literal.String(), Placeholder: p}), rest[end+1:]
		literal.Reset()
	}
}

var errUnclosed = errors.New("end it with }. For a literal ${, write $${")

// IsConstant reports whether t has no placeholders.
func (t *Text) IsConstant() bool { return len(t.parts) == 0 }

// Append appends t to b, filled with f. complete is false if a placeholder has no value.
func (t *Text) Append(b []byte, f *Facts) (_ []byte, complete bool) {
	complete = true
	for i := range t.parts {
		p := &t.parts[i]
		b = append(b, p.before...)
		start := len(b)
		switch b = f.appendValue(b, &p.Placeholder); {
		case len(b) == start:
			if complete = false; p.isJSON {
				b = append(b, "null"...)
			}
		case p.isJSON && (p.Name == Tier || p.Name == Date || p.Name == Time):
			b = append(slices.Insert(b, start, '"'), '"')
		}
	}
	return append(b, t.tail...), complete
}

// Render is Append for a string.
func (t *Text) Render(f *Facts) (text string, complete bool) {
	if t.IsConstant() {
		return t.tail, true
	}
	var room [64]byte
	b, complete := t.Append(room[:0], f)
	return string(b), complete
}
