// Package keysource finds the API key of an HTTP request in the places that an API has chosen for it.
// The gateway's key_from and the middleware's KeyFrom both use it.
package keysource

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/internal/web/httpvalue"
	"github.com/overten/sluice/limiter/contract"
)

// A Source is one place where a request may have its API key.
type Source struct {
	Kind Kind
	Name string // of the scheme, the header, the parameter, the path variable or the field
}

// A Kind says what sort of place a Source is.
type Kind uint8

// The kinds of sources.
const (
	Scheme        Kind = iota + 1 // Authorization: NAME KEY, or NAME token="KEY"
	BasicUser                     // the user name of basic authentication
	BasicPassword                 // its password
	Header
	Query
	TrustedHeader // a header in which a trusted proxy names the customer
	Path          // a variable of the route's pattern
	Form          // a field of a URL-encoded form
)

// Bearer is the source of a bearer token.
func Bearer() Source { return Source{Scheme, "Bearer"} }

// String returns the source as the gateway's file has it.
func (s Source) String() string {
	switch {
	case s == Bearer():
		return "bearer"
	case s.Kind == BasicUser:
		return "basic"
	case s.Kind == BasicPassword:
		return "{basic: password}"
	}
	field := map[Kind]string{Scheme: "scheme", TrustedHeader: "trusted_header"}[s.Kind]
	return fmt.Sprintf("{%s: %s}", cmp.Or(field, string(s.place())), s.Name)
}

// place returns where a client sends the value of s, or "" if it is only a part of a header or comes from a proxy.
func (s Source) place() httpvalue.Place {
	switch s.Kind {
	case Header:
		return httpvalue.InHeader
	case Query:
		return httpvalue.InQuery
	case Path:
		return httpvalue.InPath
	case Form:
		return httpvalue.InBody
	default:
		return ""
	}
}

// reservedHeaders can't carry a key, because HTTP needs them or their values are logged.
var reservedHeaders = httptext.HeaderSet{
	Names: []string{
		"host", "connection", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade", "expect", "cookie",
		"x-request-id", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "traceparent", "tracestate",
	},
	Prefixes: []string{"content-", "proxy-", "x-ratelimit-"},
}

// Check returns an error if s can't work. The error doesn't repeat the name, which may be a key by mistake.
func (s Source) Check() error {
	switch isHeader := s.Kind == Header || s.Kind == TrustedHeader; {
	case s.Kind < Scheme || s.Kind > Form:
		return errors.New("names no source")
	case s.Kind == Scheme && !httptext.IsToken(s.Name):
		return errors.New("must be the one word in front of the key in the Authorization header, such as Token")
	case s.Kind == Scheme && strings.EqualFold(s.Name, "Basic"):
		return errors.New("the scheme Basic is encoded: use the source for basic authentication instead")
	case s.Kind == Query && !httpvalue.IsName(s.Name):
		return errors.New("must be the name of a query parameter, such as api_key")
	case s.Kind == Form && !httpvalue.IsName(s.Name):
		return errors.New("must be the name of a form field, such as api_key")
	case isHeader && !httptext.IsToken(s.Name):
		return errors.New("must be the name of a header, such as X-Auth-Token")
	case isHeader && reservedHeaders.Has(httptext.PlainName(s.Name)):
		return errors.New("this header is reserved for another purpose: use one that has only the key, such as X-Auth-Token")
	}
	return nil
}

// readsAuthorization reports whether the source is a part of the Authorization header.
func (s Source) readsAuthorization() bool {
	return s.Kind == Scheme || s.Kind == BasicUser || s.Kind == BasicPassword ||
		s.Kind == Header && strings.EqualFold(s.Name, "Authorization")
}

// appendValues appends what a client has sent in the place of s, decoded. It returns false if that is
// malformed, so that an upstream might read another key from it.
func (s Source) appendValues(values []string, r *httpvalue.Request) (_ []string, ok bool) {
	if s.readsAuthorization() {
		value, ok := s.authorization(r.Header.Get("Authorization"))
		return append(values, value), ok && len(r.Header["Authorization"]) <= 1
	}
	for v := range r.Values(s.place(), s.Name) {
		value, ok := v.Word()
		if _, differs := v.BeforeFragment(); !ok || differs {
			return values, false
		}
		values = append(values, value)
	}
	return values, true
}

// authorization returns the part of an Authorization header that s stands for, or "".
func (s Source) authorization(header string) (value string, ok bool) {
	header = strings.TrimSpace(header)
	end := strings.IndexAny(header, " \t")
	if end < 0 && s.Kind == Header {
		return header, true
	}
	if end < 0 {
		return "", true
	}
	scheme, credentials := header[:end], strings.TrimSpace(header[end:])
	switch {
	case s.Kind == Scheme && strings.EqualFold(scheme, s.Name):
		return contract.TokenIn(credentials), true
	case s.Kind == Scheme || s.Kind == Header || !strings.EqualFold(scheme, "Basic"):
		return "", true
	}
	decoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(credentials, "="))
	user, password, _ := strings.Cut(string(decoded), ":")
	if s.Kind == BasicUser {
		return user, err == nil
	}
	return password, err == nil
}

// challenge returns the value of WWW-Authenticate for s, or "" if s is no authentication scheme.
func (s Source) challenge() string {
	switch s.Kind {
	case Scheme:
		return s.Name + ` realm="api"`
	case BasicUser, BasicPassword:
		return `Basic realm="api"`
	default:
		return ""
	}
}
