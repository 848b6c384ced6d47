package config

import (
	"encoding/json"
	"fmt"
	"mime"

	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/limiter/contract"
)

// A Refusal is what clients get in place of the contract's text for an error.
type Refusal struct {
	// Message replaces the message in the contract's body.
	Message string
	// Body replaces the whole body. It has at most 64 KiB, and cannot be used with Message.
	Body string
	// Type is the media type of Body. Empty: application/json if it is JSON, else plain text.
	Type string
}

// MediaType returns the value of Content-Type for Body: Type, or without one JSON if Body is that, else plain text.
func (f Refusal) MediaType() string {
	switch {
	case f.Type != "":
		return f.Type
	case json.Valid([]byte(f.Body)):
		return "application/json"
	}
	return "text/plain; charset=utf-8"
}

// refusalProblems returns the problems of c.Refusals, or nil: an unknown code, neither or both of message and body, a body that
// is too long, or a type that is wrong or has no body.
func (c validator) refusalProblems() []problem {
	var found []problem
	report := func(field, format string, args ...any) {
		found = append(found, problem{Field: field, Text: fmt.Sprintf(format, args...)})
	}
	known := 0
	for _, entry := range contract.Catalogue() {
		own, ok := c.Refusals[entry.Code]
		if !ok {
			continue
		}
		known++
		at := yamlfile.Join("refusals", string(entry.Code))
		switch {
		case own.Message == "" && own.Body == "":
			report(at, "must have either a message, or a body that replaces the default error body")
		case own.Message != "" && own.Body != "":
			report(at, "cannot have both message and body: put the message in the body, and remove message")
		case own.Type != "" && own.Body == "":
			report(at+".type", "sets the media type of body, but body is missing")
		case len(own.Body) > MaxErrorBody:
			report(at+".body", "must be at most %d bytes, is %d", MaxErrorBody, len(own.Body))
		}
		if own.Type == "" {
			continue
		}
		if _, _, err := mime.ParseMediaType(own.Type); err != nil {
			report(at+".type", "must be a media type such as application/problem+json, is %q", own.Type)
		}
	}
	if known < len(c.Refusals) {
		report("refusals", "has an unknown error code")
	}
	return found
}

// MaxErrorBody is the size in bytes up to which the gateway passes on an error body.
const MaxErrorBody = 64 << 10
