package httpauth

import (
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/internal/logging/throttle"
)

// parseQuery returns the parameters in the query that can be parsed, unknown ones included. For unknown or malformed parts, as in
// "lease=1;ttl=5s", it logs a warning, at most once a minute. They are no error, as the gateway's clients cannot correct them.
// The log has nothing of the query, which may be a client's. The result must not be changed.
func (s *Server) parseQuery(r *http.Request) url.Values {
	if last := s.lastQuery.Load(); last != nil && last.raw == r.URL.RawQuery {
		return last.values
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	strange := err != nil
	for name := range query {
		strange = strange || !slices.Contains(parameters, name)
	}
	if strange {
		s.warn(r, &s.strangeQueries, "ignoring part of the /v1/auth query string: the valid parameters are "+strings.Join(parameters, ", ")+", separated by &")
	} else {
		s.lastQuery.Store(&parsedQuery{r.URL.RawQuery, query})
	}
	return query
}

// A parsedQuery is a valid query. A gateway sends the same one with every request.
type parsedQuery struct {
	raw    string
	values url.Values
}

// parameters are those that the query of /v1/auth may have.
var parameters = []string{"deny_status", "wait", "lease", "ttl", "scoped", "address"}

// warn reports a mistake in the configuration of a gateway, and logs it at most once a minute.
func (s *Server) warn(r *http.Request, mistake *throttle.Throttle, message string) {
	s.Decider.ReportMistake("a gateway sent an invalid request: " + message)
	if n := mistake.Count(s.Decider.Now(), time.Minute); n > 0 {
		s.Log.LogAttrs(r.Context(), slog.LevelWarn, message, slog.String("caller", r.RemoteAddr), slog.Int64("requests", n))
	}
}

// readQuery sets a.denyStatus, a.lease and a.ttl from the query of /v1/auth, which may be nil. A missing parameter leaves its
// field. It stops at the first wrong one, and returns an error for the gateway. The query of the gateway's client is not here,
// but in X-Forwarded-Uri.
func (a *authRequest) readQuery(q url.Values) error {
	switch v := q.Get("deny_status"); v {
	case "":
	case "401", "403":
		a.denyStatus, _ = strconv.Atoi(v)
	default:
		return errors.New("deny_status: must be 401 or 403")
	}
	switch q.Get("lease") {
	case "", "0":
	case "1":
		a.lease = true
	default:
		return errors.New("lease: must be 0 or 1")
	}
	if v := q.Get("ttl"); v != "" {
		ttl, err := time.ParseDuration(v)
		if err != nil || ttl < time.Second || ttl > 10*time.Minute {
			return errors.New("ttl: must be a duration from 1s to 10m")
		}
		a.ttl = ttl
	}
	return nil
}

// readWait returns how long the decision may take. value is the query's wait: a duration from minWait to decideTime, or "" for
// decideTime. Any other gives decideTime too, and a warning in the log that names the caller of r. An error would not help: the
// gateway's clients cannot correct the query, and might even pass without a limit.
func (s *Server) readWait(r *http.Request, value string) time.Duration {
	wait, ok := parseWait(value)
	if !ok {
		s.warn(r, &s.badWaits, "the wait parameter of /v1/auth is not a duration from 10ms to 1s: using 1s")
	}
	return wait
}

func parseWait(value string) (wait time.Duration, ok bool) {
	if value == "" {
		return decideTime, true
	}
	if wait, err := time.ParseDuration(value); err == nil && wait >= minWait && wait <= decideTime {
		return wait, true
	}
	return decideTime, false
}
