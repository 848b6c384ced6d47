package policy

import (
	"crypto/sha256"
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/configfile/yamlfile"
)

// MaxName is the length of the longest name of a key or an organization, in characters.
const MaxName = 200

// KeyName returns the name of the key that the directory lists by this SHA-256, or "" if it has none.
func (p *Policy) KeyName(hash [sha256.Size]byte) string {
	if e, ok := p.keys[hash]; ok && p.names != nil {
		return p.names[e.index]
	}
	return ""
}

// NamesKeys reports whether any key has a name.
func (p *Policy) NamesKeys() bool { return p.names != nil }

// AllKeys yields the SHA-256 and the name of each key in the directory, in any order. The name may be "".
func (p *Policy) AllKeys() iter.Seq2[[sha256.Size]byte, string] {
	return func(yield func([sha256.Size]byte, string) bool) {
		for hash := range p.keys {
			if !yield(hash, p.KeyName(hash)) {
				return
			}
		}
	}
}

// CleanName returns a name as a policy keeps it: with no white space around it, and one blank between its words.
func CleanName(name string) string { return strings.Join(strings.Fields(name), " ") }

// A placedName is a name with its place in the file.
type placedName struct {
	text string
	at   field
}

// name reads the name of a key or an organization; "" if f is absent or empty. It takes the name as it is written, though YAML
// may see a number or a date in it. A problem never repeats the name: it may be a raw key. After a problem it returns "". It
// normalizes white space, and notes the name for refuseKeysAsNames.
func (b *builder) name(f field) string {
	if !f.Given() {
		return ""
	}
	if f.Value.Kind != yaml.ScalarNode {
		b.Report(f, "must be text, is %s: put it in quotes", yamlfile.TypeOf(f.Value))
		return ""
	}
	name := CleanName(f.Value.Value)
	if n := utf8.RuneCountInString(name); n > MaxName {
		b.Report(f, "must have at most %d characters, has %d", MaxName, n)
		return ""
	}
	for _, r := range name {
		if unicode.In(r, unicode.Cc, unicode.Bidi_Control) { // these could rewrite a terminal's line
			b.Report(f, "contains the control character %U: remove it", r)
			return ""
		}
	}
	b.names = append(b.names, placedName{name, f})
	return name
}

// refuseKeysAsNames reports each name of a key or organization that has an API key in it, as logs and pages show names: a listed
// key of at least minSecret bytes, or a word that looks like sk_…. Call it after all organizations and keys are read.
func (b *builder) refuseKeysAsNames() {
	isKey := func(word string) bool {
		_, listed := b.policy.keys[hashOf(word)]
		return listed
	}
	for _, name := range b.names {
		if HasKey(name.text, isKey) {
			b.Report(name.at, "seems to contain an API key, and names appear in logs: use the name of the key's owner instead")
		}
	}
}

// HasKey reports whether a name seems to have an API key in it: a word that looks like sk_…, or one
// that is long enough to be a secret and for which isKey is true.
func HasKey(name string, isKey func(word string) bool) bool {
	isSecret := func(word string) bool {
		looksSo := (strings.HasPrefix(word, "sk_") || strings.HasPrefix(word, "sk-")) && strings.ContainsAny(word, "_0123456789")
		return looksSo || len(word) >= minSecret && isKey(word)
	}
	for word := range strings.FieldsFuncSeq(name, func(r rune) bool { return strings.ContainsRune(` ,;:()[]"'`, r) }) {
		if isSecret(word) {
			return true
		}
	}
	return isSecret(name)
}

// minSecret is the length of the shortest key that counts as a secret. A shorter one, such as a customer's number, may be
// its own name: its SHA-256 does not hide it either.
const minSecret = 16
