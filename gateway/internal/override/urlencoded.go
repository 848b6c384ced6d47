package override

import (
	"bytes"
	"encoding/hex"
	"regexp"
	"unicode/utf8"
)

// urlencoded is the format of a query, and of a form without files.
//
// Upstreams overlook any amount of punctuation around the name and the value: PHP takes .method for
// _method, and Rack takes [_method]. So each field is reduced to its words, and then compared.
type urlencoded struct {
	field  []byte // what has arrived of the current field, in reduced form
	escape []byte // a percent sign, and a digit that has followed it

	inValue  bool
	nameCut  bool // the name has a NUL, at which it ends for PHP
	tooLong  bool
	nonASCII bool
}

// maxField is more than the reduced length of the field with any real method.
const maxField = 48

// reducedField matches the field _method, in which a hyphen stands for each run of punctuation.
// Express takes _method[0] for a list, and uses its first element.
var reducedField = regexp.MustCompile(`(?i)^-method(?:-\d+)*-?=-?(.*?)-?$`)

// separators end a field for at least one upstream.
const separators = "&;#"

func (u *urlencoded) scan(data []byte, found *Methods) {
	for len(data) > 0 {
		end := bytes.IndexAny(data, separators)
		if end < 0 {
			u.write(data)
			return
		}
		u.write(data[:end])
		u.end(found)
		data = data[end+1:]
	}
}

// end ends the current field.
func (u *urlencoded) end(found *Methods) {
	if !u.tooLong && bytes.HasPrefix(u.field, []byte("-")) {
		if parts := reducedField.FindSubmatch(u.field); parts != nil {
			found.add(string(parts[1]))
			found.Any = found.Any || u.nonASCII // the uppercase of ſ is S
		}
	}
	*u = urlencoded{field: u.field[:0], escape: u.escape[:0]}
}

// write decodes the next bytes of a field.
func (u *urlencoded) write(data []byte) {
	for i := 0; i < len(data) && !u.tooLong; i++ {
		switch c := data[i]; {
		case c == '=' && !u.inValue:
			u.field, u.escape, u.inValue, u.nameCut = append(u.field, c), u.escape[:0], true, false
		case c == '%' || len(u.escape) > 0:
			u.writeEscaped(c)
		default:
			u.add(c)
		}
	}
}

// writeEscaped takes a byte of an escape. A broken escape stays as it is.
func (u *urlencoded) writeEscaped(c byte) {
	if c == '%' && len(u.escape) > 0 {
		u.addAll(u.escape)
		u.escape = u.escape[:0]
	}
	if u.escape = append(u.escape, c); len(u.escape) < 3 {
		return
	}
	var decoded [1]byte
	if _, err := hex.Decode(decoded[:], u.escape[1:]); err == nil {
		u.add(decoded[0])
	} else {
		u.addAll(u.escape)
	}
	u.escape = u.escape[:0]
}

func (u *urlencoded) addAll(text []byte) {
	for _, c := range text {
		u.add(c)
	}
}

// add adds a decoded byte to the reduced field.
func (u *urlencoded) add(c byte) {
	switch {
	case u.nameCut:
	case c == 0 && !u.inValue:
		u.nameCut = true
	case isAlphanumeric(c):
		u.field = append(u.field, c)
	case !bytes.HasSuffix(u.field, []byte("-")):
		u.field = append(u.field, '-')
	}
	u.nonASCII = u.nonASCII || u.inValue && c >= utf8.RuneSelf
	u.tooLong = len(u.field) > maxField
}

func isAlphanumeric(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
}
