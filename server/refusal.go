package server

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/envoy/rules"
)

// maxCauses is how many mistakes of a refused file the status names.
const maxCauses = 3

// causes returns the error of a refused file on one line, for the node's status. err has a line for each mistake.
func causes(err error) *string {
	lines := strings.Split(err.Error(), "\n")
	if len(lines) > maxCauses {
		lines = append(lines[:maxCauses], "sluice policy check lists the other mistakes")
	}
	text := strings.Map(func(r rune) rune { // also mends invalid UTF-8, which protobuf refuses
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, strings.Join(lines, "; "))
	return &text
}

// checkCharges returns the error of c.CheckCharges for the charges of p, whose file is at path, without what could be an API key.
func checkCharges(c *rules.Config, p *policy.Policy, path string) error {
	err := c.CheckCharges(p.Envoy().Charges, path)
	if wrong := (*policy.Error)(nil); errors.As(err, &wrong) {
		for i := range wrong.Problems {
			wrong.Problems[i].Text = hideKeys(wrong.Problems[i].Text)
		}
	}
	return err
}

// hideKeysInRules removes what could be an API key from an error of rules.Reload. The value of a descriptor often is one.
func hideKeysInRules(err error) {
	wrong := (*rules.Error)(nil)
	if !errors.As(err, &wrong) {
		return
	}
	for i := range wrong.Problems {
		wrong.Problems[i].Text = hideKeys(wrong.Problems[i].Text)
	}
}

var (
	// nameOrPlace matches a name in an error, or a reference to a line of another file, whose path is no key.
	nameOrPlace = regexp.MustCompile(` in [^"]+, line \d+|[A-Za-z0-9_-]+`)
	// keyPrefix matches how many API keys begin, as sk_ and pk- do, also after the key of a descriptor.
	keyPrefix = regexp.MustCompile(`(?i)(^|_)[a-z]k[_-]`)
	// plainWord matches a word or a number as people write them.
	plainWord = regexp.MustCompile(`^([A-Z]?[a-z]*|[A-Z]{1,8})[0-9]{0,4}$|^[0-9]{1,10}$`)
)

// maxPlainName is the length of the longest name that an error repeats.
const maxPlainName = 20

// hideKeys replaces each name in text by … unless it is short and made of plain words. The line that the error names leads to it.
func hideKeys(text string) string {
	return nameOrPlace.ReplaceAllStringFunc(text, func(name string) string {
		if strings.HasPrefix(name, " ") {
			return name
		}
		words := strings.FieldsFunc(name, func(r rune) bool { return r == '_' || r == '-' })
		if len(name) > maxPlainName || keyPrefix.MatchString(name) || slices.ContainsFunc(words, func(w string) bool { return !plainWord.MatchString(w) }) {
			return "…"
		}
		return name
	})
}
