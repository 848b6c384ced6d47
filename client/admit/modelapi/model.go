package modelapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A price is only right if the server uses the model that was priced. Servers differ in how they
// read an unusual request, so ModelOf accepts only those that leave no room for interpretation.

// MaxModelName is the length of the longest name of a model, in bytes.
const MaxModelName = 256

// A ModelError says why the model of a request, or its price, is not certain.
type ModelError struct {
	Message string // for the API's client; it may quote a short part of the request
}

func modelError(format string, args ...any) *ModelError {
	return &ModelError{fmt.Sprintf(format, args...)}
}

// ModelOf returns the name of the one model that r asks for. body is the whole, decoded body of r.
func ModelOf(r *http.Request, body []byte) (string, *ModelError) {
	if !isJSONType(r.Header["Content-Type"]) {
		return "", modelError("The body must be JSON in UTF-8. Please send it with Content-Type: application/json.")
	}
	if !BeginsAsObject(body) || !json.Valid(body) {
		return "", modelError(`The body is not a valid JSON object. Please send exactly one object, with a "model" field.`)
	}
	model, e := modelInBody(body)
	if e == nil {
		e = checkURL(r.URL, model)
	}
	return model, e
}

// BeginsAsObject reports whether a server might take body for a JSON object.
func BeginsAsObject(body []byte) bool {
	return bytes.HasPrefix(bytes.TrimLeft(body, "\ufeff"+whitespace), []byte("{"))
}

// isJSONType reports whether a server reads a body with this Content-Type as UTF-8 JSON or not at
// all. Read as a form, or in another charset, the same bytes could name another model.
func isJSONType(values []string) bool {
	if len(values) != 1 {
		return len(values) == 0
	}
	media, params, err := mime.ParseMediaType(values[0])
	if charset := strings.ToLower(params["charset"]); charset == "utf-8" || charset == "utf8" {
		delete(params, "charset")
	}
	return err == nil && media == "application/json" && len(params) == 0
}

// modelInBody returns the member "model" of body, which must be a valid JSON object.
func modelInBody(body []byte) (string, *ModelError) {
	var value []byte
	for name, v := range members(body) {
		switch field := looseName(unquote(name)); {
		case field == "model" && value != nil:
			return "", modelError(`The model is given more than once. Please send one "model" field.`)
		case field == "model" && string(name) != `"model"`:
			return "", modelError(`The field %s is not spelled "model". Please write it that way.`, Quote(string(name[1:len(name)-1])))
		case field == "model":
			value = v
		case selectsModel(field) && !isEmptyValue(v):
			return "", otherModelError("field", unquote(name))
		}
	}
	if value == nil || value[0] != '"' {
		return "", modelError(`The request names no model. Please add a "model" field with the model's name as a string.`)
	}
	model := unquote(value)
	if !IsModelName(model) {
		return "", modelError(`The "model" field must have 1 to %d bytes of printable text. Please check the model's name.`, MaxModelName)
	}
	for name, v := range members(body) {
		if field := looseName(unquote(name)); (field == "tools" || field == "extrabody") && namesOtherModel(v, model) {
			return "", modelError("The field %s selects another model, which is not supported. Please remove that model.", Quote(unquote(name)))
		}
	}
	return model, nil
}

// IsModelName reports whether name has 1 to MaxModelName bytes, all of them printable UTF-8, and no
// space at its ends, which a server might trim.
func IsModelName(name string) bool {
	unusual := func(c rune) bool { return c == utf8.RuneError || !unicode.IsPrint(c) }
	return name != "" && len(name) <= MaxModelName && !strings.ContainsFunc(name, unusual) && name == strings.TrimSpace(name)
}

// namesOtherModel reports whether value, an object or a list of objects, selects anything but
// model. Some tools call a model of their own, and LiteLLM merges extra_body into the request.
func namesOtherModel(value []byte, model string) bool {
	if value[0] == '"' { // a lenient server may parse the string as JSON
		return true
	}
	for object := range objectsIn(value) {
		for name, v := range members(object) {
			if selectsModel(looseName(unquote(name))) && !isEmptyValue(v) && (v[0] != '"' || unquote(v) != model) {
				return true
			}
		}
	}
	return false
}

// selectsModel reports whether a server or proxy picks a model by this field, a result of looseName.
func selectsModel(field string) bool {
	switch field {
	case "model", "modelid", "modelname", "engine", "deploymentid",
		"models", "preset", // OpenRouter
		"modellist", "userconfig", "litellmparams", "routersettingsoverride": // LiteLLM
		return true
	}
	return strings.HasSuffix(field, "fallbacks") || field == "contextwindowfallbackdict"
}

// looseName returns what the most lenient parsers make of a field's name: Go's ignore case, some
// also ignore punctuation or invalid characters, and those in C end at a NUL.
func looseName(name string) string {
	name, _, _ = strings.Cut(name, "\x00")
	return strings.Map(func(c rune) rune {
		if c = unicode.ToLower(unicode.ToUpper(c)); 'a' <= c && c <= 'z' || '0' <= c && c <= '9' {
			return c
		}
		return -1
	}, name)
}

// checkURL returns an error if the query selects a model, or the path names one other than model.
func checkURL(u *url.URL, model string) *ModelError {
	for parameter := range strings.FieldsFuncSeq(u.RawQuery, func(c rune) bool { return c == '&' || c == ';' }) {
		escaped, _, _ := strings.Cut(parameter, "=")
		name, err := url.QueryUnescape(escaped)
		if err != nil {
			return modelError("The query has an invalid escape. Please encode it, or remove it.")
		}
		if list, _, _ := strings.Cut(name, "["); selectsModel(looseName(name)) || selectsModel(looseName(list)) {
			return otherModelError("query parameter", name)
		}
	}
	for rest := u.Path; rest != ""; {
		var segment string
		segment, rest, _ = strings.Cut(rest, "/")
		segment, _, _ = strings.Cut(segment, ";")
		if !namesModel(segment, rest) {
			continue
		}
		after, ok := strings.CutPrefix(rest, model)
		if !ok || after != "" && after[0] != '/' {
			return modelError(`The path names another model than the "model" field. Please use the same name in both.`)
		}
		rest = after
	}
	return nil
}

// namesModel reports whether rest, the path after segment, begins with the name of a model.
func namesModel(segment, rest string) bool {
	switch strings.TrimPrefix(strings.TrimRight(rest, "/"), "v1/") {
	case "", "chat/completions", "completions", "responses", "embeddings", "messages":
		return false // segment is only a prefix, as in Azure's /models/chat/completions
	}
	return slices.Contains([]string{"deployments", "engines", "models", "model"}, strings.ToLower(segment))
}

func otherModelError(what, name string) *ModelError {
	return modelError(`The %s %s can select another model, which is not supported. Please remove it, and name one model in the "model" field.`, what, Quote(name))
}

// maxQuoted is how many characters of a request a message repeats.
const maxQuoted = 64

// Quote returns the beginning of a client's text in quotes, with control characters escaped.
func Quote(s string) string {
	if utf8.RuneCountInString(s) > maxQuoted {
		return fmt.Sprintf("%.*q…", maxQuoted, s)
	}
	return fmt.Sprintf("%q", s)
}

// members yields the quoted name and the value of each member of a valid JSON object.
func members(object []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for at := skip(object, skip(object, 0)+1); object[at] != '}'; {
			nameEnd := endOfString(object, at)
			start := skip(object, nameEnd)
			end := endOfValue(object, start)
			if !yield(object[at:nameEnd], object[start:end]) {
				return
			}
			at = skip(object, end)
		}
	}
}

// elements yields the elements of a valid JSON array.
func elements(array []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for at := skip(array, 1); array[at] != ']'; {
			end := endOfValue(array, at)
			if !yield(array[at:end]) {
				return
			}
			at = skip(array, end)
		}
	}
}

// objectsIn yields the objects in a valid JSON array, or the value itself if it is an object.
func objectsIn(value []byte) iter.Seq[[]byte] {
	values := slices.Values([][]byte{value})
	if value[0] == '[' {
		values = elements(value)
	}
	return func(yield func([]byte) bool) {
		for v := range values {
			if v[0] == '{' && !yield(v) {
				return
			}
		}
	}
}

// unquote returns the text of a valid JSON string.
func unquote(quoted []byte) (s string) {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	_ = json.Unmarshal(quoted, &s)
	return s
}

// isEmptyValue reports whether a valid JSON value is null or an empty array.
func isEmptyValue(value []byte) bool {
	return value[0] == 'n' || value[0] == '[' && value[skip(value, 1)] == ']'
}
