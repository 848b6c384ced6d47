package contract

import (
	"net/http"
	"slices"
	"strings"
)

// bodyHeaders describe the body of a response, or say how long it may be stored. They are wrong for another
// body. describesBody adds those whose names follow a pattern.
var bodyHeaders = []string{
	// Versions of the body, and digests and signatures over it.
	"Digest", "Repr-Digest", "Signature", "Signature-Input",
	"ETag", "Last-Modified", "Memento-Datetime", "Schedule-Tag",
	// How it was made and encoded, and how to get parts of it.
	"Accept-Ranges", "Alternates", "Delta-Base", "IM", "MIME-Version", "Preference-Applied", "TCN",
	"Trailer", "Transfer-Encoding", "Use-As-Dictionary", "Warning",
	// What else belongs to it.
	"Link", "Refresh", "SourceMap", "X-SourceMap", "X-Sendfile",
	// How old it is, and who may keep it.
	"Age", "Cache-Status", "Expires", "Pragma", "Surrogate-Control", "Edge-Control",
}

// describesBody reports whether the response header of this name, in any case, says something about the body
// or how long it may be stored.
func describesBody(name string) bool {
	switch {
	case hasPrefixFold(name, "content-security-policy"):
		return false
	case hasPrefixFold(name, "content-"),
		hasPrefixFold(name, "x-accel-"),      // nginx: another body, and how to store and send it
		hasSuffixFold(name, "cache-control"): // also those for one kind of cache, as CDN-Cache-Control
		return true
	}
	return slices.ContainsFunc(bodyHeaders, func(h string) bool { return len(h) == len(name) && strings.EqualFold(h, name) })
}

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}

func hasSuffixFold(s, suffix string) bool {
	return len(s) >= len(suffix) && strings.EqualFold(s[len(s)-len(suffix):], suffix)
}

// deleteBodyHeaders removes from h all headers that describe a body.
func deleteBodyHeaders(h http.Header) {
	for name := range h {
		if describesBody(name) {
			delete(h, name)
		}
	}
}
