package admin

import "net/http"

// A page on another site can make an operator's browser send requests to the admin port, along with a
// cached login or a client certificate. It can't read the responses. So links to the status page work,
// and only the requests that make the node do something are rejected.

// rejectCrossSite rejects even a GET from another site. It is for profiles, which slow the node down.
func rejectCrossSite(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if site := r.Header.Get("Sec-Fetch-Site"); site == "cross-site" || site == "same-site" {
			http.Error(w, "another site can't request a profile: enter the URL in the address bar", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}
