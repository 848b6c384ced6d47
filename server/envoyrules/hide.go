package envoyrules

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// nameForm matches a name: what an API key is mostly made of.
	nameForm = regexp.MustCompile(`[A-Za-z0-9_-]+`)
	// keyPrefix matches how many API keys begin, as sk_ and pk- do, also after the key of a descriptor.
	keyPrefix = regexp.MustCompile(`(?i)(^|_)[a-z]k[_-]`)
	// plainWord matches a word or a number as people write them.
	plainWord = regexp.MustCompile(`^([A-Z]?[a-z]*|[A-Z]{1,8})[0-9]{0,4}$|^[0-9]{1,10}$`)
)

// maxPlainName is the length of the longest name that a problem repeats.
const maxPlainName = 20

// hideKeys replaces each name in text by … unless it is short and made of plain words. All that an error or a warning quotes from a
// file must pass through it, as the value of a descriptor often is an API key. The problem's line leads to the name.
func hideKeys(text string) string {
	return nameForm.ReplaceAllStringFunc(text, func(name string) string {
		words := strings.FieldsFunc(name, func(r rune) bool { return r == '_' || r == '-' })
		if len(name) > maxPlainName || keyPrefix.MatchString(name) || slices.ContainsFunc(words, func(w string) bool { return !plainWord.MatchString(w) }) {
			return "…"
		}
		return name
	})
}
