package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"
)

// Byte-order marks. Editors and shells on Windows put one at the beginning of a file.
var (
	markUTF8    = []byte("\xef\xbb\xbf")
	markUTF16LE = []byte("\xff\xfe")
	markUTF16BE = []byte("\xfe\xff")
)

// Decode returns data as UTF-8, without a byte-order mark. It converts UTF-16 that begins with a mark, as PowerShell
// writes it. It leaves all other bytes as they are, also if they are not valid: see [Check]. The result may share
// memory with data.
func Decode(data []byte) []byte {
	if text, ok := bytes.CutPrefix(data, markUTF8); ok {
		return text
	}
	if units, ok := bytes.CutPrefix(data, markUTF16LE); ok {
		return decodeUTF16(units, binary.LittleEndian)
	}
	if units, ok := bytes.CutPrefix(data, markUTF16BE); ok {
		return decodeUTF16(units, binary.BigEndian)
	}
	return data
}

// decodeUTF16 returns UTF-16 data as UTF-8. It drops an odd byte at the end.
func decodeUTF16(data []byte, order binary.ByteOrder) []byte {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	return []byte(string(utf16.Decode(units)))
}

// Check finds the first byte that cannot be in a text file in UTF-8, such as a control character. It returns its
// line, from 1, and what is wrong. cause is "" if there is none.
func Check(text []byte) (line int, cause string) {
	line = 1
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		i += size
		switch {
		case r == utf8.RuneError && size == 1:
			return line, "not UTF-8 text: save the file as UTF-8"
		case r < ' ' && r != '\t' && r != '\n' && r != '\r', r == '\uFFFE', r == '\uFFFF':
			return line, fmt.Sprintf("the character %U is not allowed in a text file: save the file as UTF-8", r)
		case r == '\n':
			line++
		}
	}
	return line, ""
}
