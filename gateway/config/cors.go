package config

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/internal/web/httptext"
)

// CORS says which pages may call the API from a browser.
type CORS struct {
	// Origins are those of the pages, such as https://app.example, or * alone for all pages. These pages may read
	// the errors that the gateway writes, and their preflights reach the upstream without a key.
	//
	// If Origins is empty, all pages may read these errors, and a preflight needs a public route or a key in its query.
	Origins []string
}

// AnyOrigin, in place of an origin, means all pages.
const AnyOrigin = "*"

// problems returns a problem for each of c.Origins that is not written as browsers send it, and for * beside other origins; or
// nil.
func (c CORS) problems() []problem {
	var found []problem
	for i, origin := range c.Origins {
		var text string
		switch {
		case origin == AnyOrigin && len(c.Origins) > 1:
			text = "* allows every origin, so it must be the only entry"
		case origin != AnyOrigin && !validOrigin(origin):
			text = "must be * or an origin as browsers send it, such as https://app.example (no path, and no default port), is " + strconv.Quote(origin)
		default:
			continue
		}
		found = append(found, problem{Field: yamlfile.Index("cors.origins", i), Text: text})
	}
	return found
}

// validOrigin reports whether s has the form in which browsers send an origin: in lower case, without a path, and
// without the default port of the scheme.
func validOrigin(s string) bool {
	u, err := url.Parse(s)
	if err != nil || u.Host == "" || u.Scheme+"://"+u.Host != s || s != strings.ToLower(s) || strings.Contains(s, "*") {
		return false
	}
	port := u.Port()
	return !strings.HasSuffix(u.Host, ":") && !(u.Scheme == "https" && port == "443") && !(u.Scheme == "http" && port == "80") &&
		!strings.ContainsFunc(s, httptext.Unprintable)
}
