package pathmatch

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// maxReadingBytes limits the work for one path. All its readings together may have so many bytes.
const maxReadingBytes = 128 << 10

// maxReadings is reached only by a path that mixes most kinds of ambiguity.
const maxReadings = 64

// Readings appends to list the paths that an upstream may take an escaped path for, beginning with the
// path itself. They differ in their segments. For other differences, see [Tree.Candidates].
//
// It returns false if a reading leads out of the root, or if there are too many.
func Readings(list []string, path string) ([]string, bool) {
	list = append(list, path)
	if !strings.ContainsAny(path, "%;") && !strings.Contains(path, "/.") && !strings.HasPrefix(path, "//") {
		return list, true
	}
	// A request may pass several servers, so the steps can follow each other in any order.
	for i, size := 0, len(path); i < len(list); i++ {
		for _, step := range readingSteps {
			next := step(list[i])
			if slices.Contains(list, next) {
				continue
			}
			if size += len(next); next == "" || len(list) == maxReadings || size > maxReadingBytes {
				return nil, false
			}
			list = append(list, next)
		}
	}
	return list, true
}

var pathParameter = regexp.MustCompile(`;[^/]*`)

// readingSteps are what a server may do to a path before it chooses the endpoint.
var readingSteps = []func(path string) string{
	unescaping("%2F", "/"),
	unescaping("%5C", "/"),
	unescaping("%2E", "."),
	cutParameters,
	cutHost,
	mergeSlashes,
	resolveDots,
}

// unescaping returns a step that replaces an escape, in either case.
func unescaping(escape, text string) func(string) string {
	lower := strings.ToLower(escape)
	return func(path string) string {
		return strings.ReplaceAll(strings.ReplaceAll(path, escape, text), lower, text)
	}
}

// cutParameters removes what follows a semicolon in each segment, as Java's servers do.
func cutParameters(path string) string {
	if !strings.Contains(path, ";") {
		return path
	}
	return pathParameter.ReplaceAllString(path, "")
}

// cutHost removes a first segment that parsers of URLs take for a host, as in //x/a.
func cutHost(path string) string {
	if !strings.HasPrefix(path, "//") {
		return path
	}
	_, rest := cutSegment(path)
	return cmp.Or(rest, "/")
}

var slashes = regexp.MustCompile(`//+`)

// mergeSlashes matters only in front of a dot segment: /a//../b may be /a/b or /b.
func mergeSlashes(path string) string {
	if !strings.Contains(path, "/..") {
		return path
	}
	return slashes.ReplaceAllString(path, "/")
}

// resolveDots removes the segments . and .. as RFC 3986 says. It returns "" if they lead out of the
// root, because the upstream may have a path of its own in front.
func resolveDots(path string) string {
	if !strings.Contains(path, "/.") {
		return path
	}
	var kept []string
	var isDots bool
	for segment := range strings.SplitSeq(path[1:], "/") {
		switch isDots = segment == "." || segment == ".."; {
		case !isDots:
			kept = append(kept, segment)
		case segment == ".":
		case len(kept) == 0:
			return ""
		default:
			kept = kept[:len(kept)-1]
		}
	}
	if isDots {
		kept = append(kept, "")
	}
	return "/" + strings.Join(kept, "/")
}
