package httpvalue

import (
	"strconv"
	"strings"
)

// This file reads the format of queries and forms.

// eachParameter yields the values of a name in encoded. It returns false if yield has.
func eachParameter(encoded, name string, plainSemicolons bool, yield func(Value) bool) bool {
	ends := func(c rune) bool { return c == '&' || c == ';' && !plainSemicolons }
	for pair := range strings.FieldsFuncSeq(encoded, ends) {
		if raw, ok := valueOf(pair, name); ok && !yield(Value{Raw: raw, escaped: true}) {
			return false
		}
	}
	return true
}

// valueOf returns the value of a pair such as a=1 with its escapes, and whether the pair has this name.
func valueOf(pair, name string) (raw string, ok bool) {
	spelling, raw, _ := strings.Cut(pair, "=")
	return raw, isSpelling(unescape(spelling), name)
}

// countParameters returns the items in all values of a name. A semicolon can start a parameter, but
// doesn't end a value, so the result holds for servers that split there and for those that don't.
func countParameters(encoded, name string) (items int) {
	for pairs := range strings.SplitSeq(encoded, "&") {
		inValue := false
		for pair := range strings.SplitSeq(pairs, ";") {
			if _, ok := valueOf(pair, name); ok {
				items, inValue = items+1, true
			}
			if inValue {
				items += strings.Count(unescape(pair), ",")
			}
		}
	}
	return items
}

// unescape decodes as the most lenient servers do. It keeps a malformed escape as it is, and knows
// the form %u002C of ASP.NET.
func unescape(raw string) string {
	if !strings.ContainsAny(raw, "%+") {
		return raw
	}
	var text strings.Builder
	text.Grow(len(raw))
	for raw != "" {
		size := 1
		if c, ok := hexAfter(raw, "%u", 4); ok {
			size = 6
			text.WriteRune(rune(c))
		} else if c, ok := hexAfter(raw, "%", 2); ok {
			size = 3
			text.WriteByte(byte(c))
		} else if raw[0] == '+' {
			text.WriteByte(' ')
		} else {
			text.WriteByte(raw[0])
		}
		raw = raw[size:]
	}
	return text.String()
}

// hexAfter returns the number that raw has after prefix, in so many hexadecimal digits.
func hexAfter(raw, prefix string, digits int) (uint16, bool) {
	rest, ok := strings.CutPrefix(raw, prefix)
	if !ok || len(rest) < digits || strings.Trim(rest[:digits], "0123456789abcdefABCDEF") != "" {
		return 0, false
	}
	n, err := strconv.ParseUint(rest[:digits], 16, 16)
	return uint16(n), err == nil
}
