package keysource

import "net/http"

// IsPreflight reports whether r has the form of a CORS preflight, with which a browser asks whether a
// page may send another request. A preflight has no body and none of the page's headers. But it has the
// other request's URL, and so any key in its path or query.
func IsPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Origin") != "" && r.Header.Get("Access-Control-Request-Method") != "" &&
		r.ContentLength == 0 && r.Header.Get("Upgrade") == ""
}
