// Package apikey keeps API keys and other secrets out of logs and errors.
package apikey

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/overten/sluice/limiter/contract"
)

// A Form knows what API keys look like. It removes them from texts for the log.
type Form struct {
	like *regexp.Regexp // matches what looks like a key
}

// usualPrefix marks a secret in many APIs, so every Form looks for it.
const usualPrefix = "sk_live_"

// distinctPrefix is the length from which a prefix is also searched within words. A shorter one occurs in ordinary
// words, as sk_ does in task_1.
const distinctPrefix = 8

// NewForm returns the form of keys that begin with one of prefixes. A key without a prefix can't be
// recognized, so only RedactFor removes it.
func NewForm(prefixes []string) *Form {
	var forms []string
	for _, p := range append(slices.Clip(prefixes), usualPrefix) {
		form := regexp.QuoteMeta(p)
		if len(p) < distinctPrefix {
			form = `(?:\b|%[0-9A-Fa-f]{2})` + form
		}
		forms = append(forms, form)
	}
	// A key may have punctuation in it. Punctuation behind it belongs to the sentence.
	return &Form{regexp.MustCompile(`(` + strings.Join(forms, "|") + `)(?:[!-~]*[A-Za-z0-9_~+/=%-])?`)}
}

// Redact returns s with "…" in place of the rest of each API key, behind the key's prefix.
func (f *Form) Redact(s string) string { return f.like.ReplaceAllString(s, "$1…") }

// maxSecrets limits how often RedactFor searches a text. The longest usual credentials, those of
// Digest and OAuth 1, have about a dozen words.
const maxSecrets = 32

// RedactFor returns s without API keys, like redact. It also removes the given secrets and the
// credentials in the request headers h, whether they look like keys or not. If there are more than
// maxSecrets in all, it hides the whole text.
func (f *Form) RedactFor(h http.Header, s string, secrets ...string) string {
	secrets = append(contract.Credentials(h), secrets...)
	if len(secrets) > maxSecrets {
		return "…"
	}
	return f.Redact(hide(s, withOtherSpellings(secrets)))
}

// withOtherSpellings adds the secrets as errors quote them, and as they look in a decoded path.
func withOtherSpellings(secrets []string) []string {
	for _, secret := range secrets {
		quoted := strconv.Quote(secret)
		decoded, _ := url.PathUnescape(secret)
		for _, other := range [...]string{quoted[1 : len(quoted)-1], decoded} {
			if other != secret {
				secrets = append(secrets, other)
			}
		}
	}
	return secrets
}

// InID reports whether a request id contains an API key. Such an id must not be used, as ids are logged.
func (f *Form) InID(id string) bool { return f.like.MatchString(id) }

// LongSecret is the length from which a secret is also found within words.
const LongSecret = 16

// hide returns s with "…" in place of each secret that findSecret finds. It searches only the
// original text: a secret can be one byte of "…", and replacing within replacements would make the
// text grow exponentially.
func hide(s string, secrets []string) string {
	hidden := make([]bool, len(s))
	for _, secret := range secrets {
		for start, end := findSecret(s, secret, 0); start >= 0; start, end = findSecret(s, secret, end) {
			for i := start; i < end; i++ {
				hidden[i] = true
			}
		}
	}
	var text strings.Builder
	text.Grow(len(s))
	for i := range len(s) {
		if !hidden[i] {
			text.WriteByte(s[i])
		} else if i == 0 || !hidden[i-1] {
			text.WriteString("…")
		}
	}
	return text.String()
}

// findSecret returns the bounds of the first occurrence of secret in s at or after from, including
// any immediate repetitions. start is -1 if there is none, or if secret is empty. A short secret
// may occur in ordinary words, so it counts only as a word of its own.
func findSecret(s, secret string, from int) (start, end int) {
	for end = from; secret != ""; {
		i := strings.Index(s[end:], secret)
		if i < 0 {
			break
		}
		start = end + i
		end = start + len(secret)
		for strings.HasPrefix(s[end:], secret) {
			end += len(secret)
		}
		if len(secret) >= LongSecret || !endsInWord(s[:start]) && !beginsInWord(s[end:]) {
			return start, end
		}
	}
	return -1, -1
}

func endsInWord(s string) bool   { return s != "" && wordByte(s[len(s)-1]) }
func beginsInWord(s string) bool { return s != "" && wordByte(s[0]) }

func wordByte(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
}

// Reveals reports whether s has secret in it, also with the escapes of URLs. The secret "" is nowhere. One with fewer than
// LongSecret bytes counts only as a word of its own.
func Reveals(s, secret string) bool {
	if secret == "" {
		return false
	}
	if start, _ := findSecret(s, secret, 0); start >= 0 {
		return true
	}
	plain, _ := url.PathUnescape(s)
	start, _ := findSecret(plain, secret, 0)
	return start >= 0
}
