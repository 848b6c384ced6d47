package httpvalue

import (
	"strings"
	"unicode"

	"github.com/overten/sluice/internal/web/httptext"
)

// IsName reports whether name is a usual name of a parameter or a field, such as api_key or filter[id].
func IsName(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(c rune) bool {
		return httptext.Unprintable(c) || strings.ContainsRune(" &;=?#%+", c)
	})
}

// isSpelling reports whether some server takes the decoded text for name. PHP drops spaces in front of
// a name, and Rack and Express drop brackets.
func isSpelling(text, name string) bool {
	if strings.ContainsFunc(text, func(c rune) bool { return c > unicode.MaxASCII }) {
		// Some letters, such as the long s, share only their uppercase form with an ASCII letter.
		text = strings.Map(func(c rune) rune { return unicode.ToLower(unicode.ToUpper(c)) }, text)
	}
	return beginsWithName(text, name) || beginsWithName(strings.TrimLeft(text, " []"), name)
}

// beginsWithName reports whether text is name, alone or with a suffix such as [0] or .0. For PHP a name
// ends at a NUL, and for some servers a query ends at a #.
func beginsWithName(text, name string) bool {
	if len(text) < len(name) || !httptext.SameName(text[:len(name)], name) {
		return false
	}
	suffix := text[len(name):]
	isIndex := len(suffix) > 1 && suffix[0] == '.' && '0' <= suffix[1] && suffix[1] <= '9'
	return suffix == "" || isIndex || strings.IndexByte("[]#\x00", suffix[0]) >= 0
}
