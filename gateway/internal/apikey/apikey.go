// Package apikey keeps API keys and other secrets out of logs and errors.
package apikey

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/overten/sluice/limiter/contract"
)

// A Form knows what API keys look like. It removes them from texts for the log.
type Form struct {
	like *regexp.Regexp // matches what looks like a key; nil if keys have no prefix
}

// distinctPrefix is the length from which a prefix is also searched within words. A shorter one occurs in ordinary
// words, as sk_ does in task_1.
const distinctPrefix = 8

// NewForm returns the form of keys that begin with one of prefixes. Without prefixes any token may be a key, and
// redact and InID then find none.
func NewForm(prefixes []string) *Form {
	if len(prefixes) == 0 {
		return &Form{}
	}
	forms := make([]string, len(prefixes))
	for i, p := range prefixes {
		forms[i] = regexp.QuoteMeta(p)
		if len(p) < distinctPrefix {
			forms[i] = `(?:\b|%[0-9A-Fa-f]{2})` + forms[i]
		}
	}
	// A key may have full stops in it. One behind it belongs to the sentence.
	like := regexp.MustCompile(`(` + strings.Join(forms, "|") + `)(?:\.*[A-Za-z0-9_~+/=%-])*`)
	return &Form{like}
}

// Redact returns s with "…" in place of the rest of each API key, behind the key's prefix.
func (f *Form) Redact(s string) string {
	if f.like == nil {
		return s
	}
	return f.like.ReplaceAllString(s, "$1…")
}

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
	return f.Redact(hide(s, secrets))
}

// InID reports whether a request id contains an API key. Such an id must not be used, as ids are logged.
func (f *Form) InID(id string) bool { return f.like != nil && f.like.MatchString(id) }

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
