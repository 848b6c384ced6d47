package route

import (
	"fmt"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	// patternParts matches a pattern without a host, and captures its method and its path.
	patternParts = regexp.MustCompile(`^(?:([A-Z0-9!#$%&*+.^_~-]+)[ \t]+)?(/[^\s\pZ]*)$`)
	// noMethod matches words that stand where a method does, and that no request to the upstream has.
	noMethod = regexp.MustCompile(`^(ANY|ALL|CONNECT|[~^*]+)$`)
	// notInPaths matches what is hardly ever meant literally in a path: wildcards of other servers, parts of regular expressions,
	// queries and fragments.
	notInPaths = regexp.MustCompile(`[*#\\|^\[\]<>]|/:[\pL_]|\(\?|\.\+(/|$)|\?.*[=&]|^[^:(]*\?$|/\?$|\$$`)
)

// checkPattern returns what is wrong with the pattern of a route, or "" if nothing is.
//
// It is stricter than ServeMux, which accepts /admin/* or "post /x" and takes them literally. Such a route would match no request,
// and its paths would silently be open to all tiers.
func checkPattern(pattern string) string {
	parts := patternParts.FindStringSubmatch(pattern)
	if parts != nil && !noMethod.MatchString(parts[1]) && isClean(parts[2]) && !notInPaths.MatchString(parts[2]) && registers(http.NewServeMux(), pattern) {
		return ""
	}
	return fmt.Sprintf("%q is not a valid route pattern. Use a path such as /admin/ (everything under it) or /files/{id} (one variable "+
		"segment), optionally preceded by one uppercase method. Percent-encode special characters to match them literally, such as %%2A for *", pattern)
}

// isClean reports whether the path p has neither doubled slashes nor dot segments.
func isClean(p string) bool {
	return !strings.Contains(p, "//") && (p == "/" || path.Clean(p) == strings.TrimSuffix(p, "/"))
}

// usualMethods are the methods of HTTP, WebDAV and caches.
var usualMethods = strings.Fields("GET HEAD POST PUT PATCH DELETE OPTIONS TRACE QUERY " +
	"PROPFIND PROPPATCH MKCOL COPY MOVE LOCK UNLOCK REPORT SEARCH ACL MKCALENDAR PURGE")

// UnusualMethod returns the method of pattern if it is not among usualMethods, else "". A pattern without a method gives "" too.
// checkPattern must have accepted pattern. Without a warning about it a misspelled method would silently leave the paths of its
// route open to all tiers.
func UnusualMethod(pattern string) string {
	method := patternParts.FindStringSubmatch(pattern)[1]
	if slices.Contains(usualMethods, method) {
		return ""
	}
	return method
}
