package httpauth

import (
	"bytes"
	"regexp"
	"strings"
	"unicode"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/overten/sluice/limiter/contract"
)

// badJSON returns an error that explains why protojson could not read body as a message of the type want. The error
// quotes nothing of the body, which may have a key. err is the error of protojson, and must not be nil. The result is never nil.
func badJSON(body []byte, want protoreflect.MessageDescriptor, err error) *contract.Error {
	problem := ": it is empty"
	if text := bytes.TrimSpace(body); len(text) > 0 {
		problem = placeOf(err, want)
		if text[0] != '{' {
			problem = ": it must begin with {"
		}
	}
	return &contract.Error{Code: contract.InvalidRequest, Message: "The body is not a JSON " + string(want.Name()) + problem + "."}
}

// place matches the position in an error of protojson, and the kind of problem. For a value of the wrong type it also
// matches the field's type and name.
var place = regexp.MustCompile(`\((line \d+:\d+)\): (?:(unknown|duplicate) field|invalid value for (\w+) field (\w+):)?`)

// placeOf returns the position and kind of err, an error of protojson for a message of the type want, as " (line 1:2: a syntax
// error)", with the leading blank. It returns "" if err has no position.
func placeOf(err error, want protoreflect.MessageDescriptor) string {
	at := place.FindStringSubmatch(err.Error())
	if at == nil {
		return ""
	}
	problem := "a syntax error"
	switch {
	case at[2] == "unknown":
		problem = "an unknown field; the fields are " + fieldsOf(want)
	case at[2] == "duplicate":
		problem = "a field that is there twice"
	case at[4] == "value": // of a map
		problem = "the units of a meter must be " + valuesOf[at[3]]
	case at[3] != "":
		problem = protoName(at[4]) + " is of another type"
		if values, ok := valuesOf[at[3]]; ok {
			problem = protoName(at[4]) + " must be " + values
		}
	}
	return " (" + at[1] + ": " + problem + ")"
}

// valuesOf says how the values of some types of fields read in JSON.
var valuesOf = map[string]string{
	"uint32": "a whole number from 0 to 1000000000", // no field may be larger; some have a lower limit, which its own error says
	"uint64": "a whole number from 0 to 18446744073709551615", "string": "text in quotes", "bool": "true or false",
}

// fieldsOf returns the names of the fields of m, separated by commas, for an error. A field that holds messages is followed by
// their fields in brackets, so m must not contain itself.
func fieldsOf(m protoreflect.MessageDescriptor) string {
	var names []string
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		name := string(f.Name())
		if name == "customers_only" { // it has an effect only over gRPC
			continue
		}
		if f.Message() != nil && !f.IsMap() {
			name += " (each with " + fieldsOf(f.Message()) + ")"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// protoName returns the name of a field in the .proto files, such as ttl_ms for ttlMs.
func protoName(jsonName string) string {
	var b strings.Builder
	for _, r := range jsonName {
		if unicode.IsUpper(r) {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
