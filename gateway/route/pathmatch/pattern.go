package pathmatch

import (
	"net/http"
	"strings"
)

// An ending says what may follow the last segment of a pattern.
type ending uint8

const (
	nothing  ending = iota // /a
	oneSlash               // /a/{$}
	anything               // /a/ and /a/{rest...}
)

// A pattern is a parsed pattern of http.ServeMux.
type pattern struct {
	method   string // empty for all methods
	segments []segment
	ending   ending
	options  Options
	keys     []Variable // those that have an API key
}

// parse parses a valid pattern without a host.
func parse(text string) *pattern {
	method, path, _ := strings.Cut(text, "/")
	p := &pattern{method: strings.TrimSpace(method)}
	for raw := range strings.SplitSeq(path, "/") {
		switch {
		case raw == "{$}":
			p.ending = oneSlash
		case raw == "" || strings.HasSuffix(raw, "...}"):
			p.ending = anything
		default:
			p.segments = append(p.segments, newSegment(raw))
		}
	}
	return p
}

func (s segment) isWildcard() bool { return strings.HasPrefix(s.raw, "{") }

func (p *pattern) allows(method string) bool {
	return p.method == "" || p.method == method || p.method == http.MethodGet && method == http.MethodHead
}

// matchEnd compares the rest of a path, which follows p's last segment, with p's ending.
func (p *pattern) matchEnd(rest string) (spelling Spelling, ok bool) {
	switch {
	case p.ending == anything && rest == "" && p.options.NeedsSlash:
		return BareRoot, true
	case p.ending == anything, p.ending == nothing && rest == "", p.ending == oneSlash && rest == "/":
		return 0, true
	case strings.TrimLeft(rest, "/") == "":
		return EndSlash, true
	}
	return 0, false
}

// pathWithin reports whether other matches every path that p matches, if spelling is overlooked.
// Both must match the same request, so that their literal segments need no comparison.
func (p *pattern) pathWithin(other *pattern) bool {
	if len(p.segments) < len(other.segments) || p.ending == anything && other.ending != anything {
		return false
	}
	for i, s := range other.segments {
		if p.segments[i].isWildcard() && !s.isWildcard() {
			return false
		}
	}
	return true
}

// hasFewerMethods reports whether p allows fewer methods than other. Both must allow the same request.
func (p *pattern) hasFewerMethods(other *pattern) bool {
	return p.method != other.method && (other.method == "" || p.method == http.MethodHead)
}

// Method returns the method of a pattern, or "" if it is for all methods.
func Method(text string) string { return parse(text).method }
