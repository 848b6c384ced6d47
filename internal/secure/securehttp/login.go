package securehttp

import (
	"net/http"
	"slices"

	"github.com/overten/sluice/internal/secure"
)

// AllowLogin lets a browser open the given pages of a port that requires a token, with HTTP Basic
// authentication and the token as the password. Call it after [Protect]. g may be nil.
//
// A browser attaches cached credentials to every request for the port, including those that another
// site triggers. So they count only for these exact paths, which must not change anything.
func AllowLogin(s *http.Server, g *secure.Guard, pages ...string) {
	if g == nil || g.TokenFile == "" {
		return
	}
	next := s.Handler
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, ok := r.Context().Value(callerKey{}).(*secure.Caller)
		if !ok || !slices.Contains(pages, r.URL.Path) || token(r.Header) != "" {
			next.ServeHTTP(w, r)
			return
		}
		_, password, sent := r.BasicAuth()
		if caller.Check(r.TLS, password) != nil {
			if sent { // every login begins with a request without credentials, which must not fire an alert
				caller.ReportRefusal(r.RemoteAddr, r.TLS, password)
			}
			askForLogin(w)
			return
		}
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+password)
		next.ServeHTTP(w, r)
	})
}

func askForLogin(w http.ResponseWriter) {
	w.Header().Set("WWW-Authenticate", `Basic realm="Sluice", charset="UTF-8"`)
	w.Header().Set("Cache-Control", "no-store")
	http.Error(w, "This page requires a token. Enter any user name, and the token as the password.", http.StatusUnauthorized)
}
