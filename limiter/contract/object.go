package contract

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"unicode/utf8"
)

// decodeObject reads b into the struct that v points to. It returns false for invalid UTF-8, and for a
// member that is unknown or repeated. An escaped half of a surrogate pair is accepted, because Python
// and JavaScript write one when a message is cut in the middle of a character.
func decodeObject(b []byte, v any) bool {
	return utf8.Valid(b) && json.Unmarshal(b, v, json.RejectUnknownMembers(true), jsontext.AllowInvalidUTF8(true)) == nil
}
