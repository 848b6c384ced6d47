package textfile

import (
	"errors"
	"fmt"
	"regexp"
	"unicode"
	"unicode/utf8"
)

// secretName matches the name of a variable, header or parameter that holds a key, such as X-Api-Key.
const secretName = `(?i:[\w.-]*(?:key|token|secret|authorization|password)[\w.-]*)`

// wrappings are the forms in which a key is copied from a request, a file or a chat. Keys may have
// colons, equals signs and spaces, so each pattern needs more evidence than one of those.
var wrappings = []struct {
	pattern *regexp.Regexp
	problem string
}{
	{regexp.MustCompile(`^\s|\s$`), "has spaces around it"},
	{regexp.MustCompile("^[\"'`‘’“”„«»]|[\"'`‘’“”«»][,;]?$"), "has quotes around it"},
	{regexp.MustCompile(`^<.*>$`), "has angle brackets around it"},
	{regexp.MustCompile(`^(?i:bearer|basic|token|api-?key)(?:[ \t]|%20)`), "begins with an authorization scheme, such as Bearer"},
	{regexp.MustCompile(`^(?:curl |-H |--header[ =]|[<>] )|^` + secretName + `:[ \t]|^(?i:authorization|(?:x-)[\w-]*(?:key|token)):`),
		"begins with the name of a header or a field"},
	// The padding of base64 is followed by nothing, or by a separator.
	{regexp.MustCompile(`^(?:export |set |\$env:|\$)?(?:[A-Z][A-Z0-9_]*|(?:--|[?&])?` + secretName + `) *= *[^=:.]|^\w+=sk[_-]`),
		"begins with NAME="},
	{regexp.MustCompile(`^https?://.*[?&]` + secretName + `=`), "is part of a URL"},
	{regexp.MustCompile(`^sk[_-]\S*(?:\s|[,;]$)`), "is followed by other text"},
	{regexp.MustCompile(`\*{3}|…|•|\.{3}`), "is partly masked"},
}

// CheckBareKey returns an error if key is evidently not an API key alone, and so would stand for
// another key than the one that was meant. The error continues a sentence that begins with "the key",
// and doesn't quote the key.
func CheckBareKey(key string) error {
	if !utf8.ValidString(key) {
		return errors.New("is not UTF-8 text")
	}
	for _, w := range wrappings {
		if w.pattern.MatchString(key) {
			return errors.New(w.problem + ": pass only the whole key")
		}
	}
	for _, r := range key {
		if isInvisible(r) {
			return fmt.Errorf("has the invisible character %U: remove it, or copy the key again from its source", r)
		}
	}
	return nil
}

func isInvisible(r rune) bool {
	return !unicode.IsPrint(r) || unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
}
