package lookup

import (
	"encoding/json"
	"iter"
	"strings"
	"unicode/utf8"

	"github.com/tidwall/gjson"
)

// A value is the text of one valid JSON value, without surrounding white space. The zero value stands
// for a missing field. encoding/json checks the syntax once, and gjson then only finds where values
// end. That is faster than jsontext, which checks an object again at each level of nesting.
//
// The methods return substrings. Clone what outlives the response, or all of it stays in memory.
type value string

// parseJSON returns the value in text, or the zero value if text is not valid JSON.
func parseJSON(text []byte) value {
	if !json.Valid(text) {
		return ""
	}
	return value(strings.TrimSpace(string(text)))
}

func (v value) isObject() bool { return v != "" && v[0] == '{' }
func (v value) isString() bool { return v != "" && v[0] == '"' }
func (v value) isNumber() bool { return v != "" && (v[0] == '-' || '0' <= v[0] && v[0] <= '9') }
func (v value) isNull() bool   { return v == "" || v == "null" }

// isEmptyCollection reports whether v is {} or [].
func (v value) isEmptyCollection() bool {
	return v != "" && (v[0] == '{' || v[0] == '[') && strings.TrimSpace(string(v[1:len(v)-1])) == ""
}

// text returns the content of a string, or a number as it is written. For other values it returns "".
func (v value) text() string {
	switch {
	case v.isNumber():
		return string(v)
	case !v.isString():
		return ""
	}
	if content := string(v[1 : len(v)-1]); !strings.Contains(content, `\`) && utf8.ValidString(content) {
		return content
	}
	var unescaped string
	_ = json.Unmarshal([]byte(v), &unescaped) // v is a valid string
	return unescaped
}

// members yields the names and values of an object in their order, and nothing for other values.
func (v value) members() iter.Seq2[string, value] {
	return func(yield func(string, value) bool) {
		if v.isObject() {
			gjson.Parse(string(v)).ForEach(func(name, member gjson.Result) bool {
				return yield(value(name.Raw).text(), value(member.Raw))
			})
		}
	}
}
