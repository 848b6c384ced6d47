package ratelimitanswers

import (
	"errors"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
)

const (
	callsPerKey = 64   // how many calls of forwardAuth may be in flight for one key
	turnQueues  = 4096 // keys share a queue by their hash, which only makes them wait for each other

	statusClientClosedRequest = 499 // as Traefik logs it

	// exposed lists the headers that scripts may read, if CORS lets them read the response.
	exposed = "X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset, RateLimit, RateLimit-Policy, Retry-After, X-Should-Retry, X-Request-Id"
)

// newTurns returns the queues. A request has its turn while it has a value in its key's channel.
func newTurns() []chan bool {
	queues := make([]chan bool, turnQueues)
	for i := range queues {
		queues[i] = make(chan bool, callsPerKey)
	}
	return queues
}

// A repeater stands in front of forwardAuth, whose call costs ten times as much as a repeated denial.
//
// When thousands of requests of one key arrive at once, all would make that call before the first denial is back, and other keys
// would wait behind them. So a key's requests take turns. This rejects nothing.
type repeater struct {
	forwardAuth http.Handler
	target      string // its address, without the scheme
}

func newRepeater(forwardAuth http.Handler, address string) (http.Handler, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return nil, errors.New("repeatDenialsOf must be the address of a forwardAuth middleware")
	}
	p := &repeater{forwardAuth: forwardAuth, target: u.Host + u.RequestURI()}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { p.serve(w, r) }), nil
}

func (p *repeater) serve(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Origin") != "" {
		// The name is in lowercase so that a CORS middleware doesn't replace this list with its own.
		w.Header()["access-control-expose-headers"] = []string{exposed}
	}
	crowded := inRepeaters.Add(1) > callsPerKey
	defer inRepeaters.Add(-1)
	now := clock()
	if !crowded && !remembered.hasAny(now) {
		p.forwardAuth.ServeHTTP(w, r)
		return
	}
	req := readRequest(r, p.target)
	if repeatDenial(w, req, beforeForwardAuth, now) {
		return
	}
	if !crowded {
		p.forwardAuth.ServeHTTP(w, r)
		return
	}
	p.serveInTurn(w, r, req)
}

// serveInTurn calls forwardAuth when it is the request's turn, unless the key has been denied meanwhile. The turn ends when the
// call has its response, and does not include the time that the API takes.
func (p *repeater) serveInTurn(w http.ResponseWriter, r *http.Request, req *request) {
	queuedAt := clock()
	queue := turns[req.keyHash%turnQueues]
	queue <- true
	endTurn := sync.OnceFunc(func() { <-queue })
	defer endTurn()
	if r.Context().Err() != nil {
		w.WriteHeader(statusClientClosedRequest)
		return
	}

	now := clock()
	if d := remembered.find(req, now); d != nil && d.knownAt > queuedAt {
		endTurn()
		d.write(w, req, now)
		return
	}
	if lastUndecided.Load() > int64(queuedAt) {
		endTurn() // nodes may hang, and then the requests would wait for one timeout after another
	}
	trace := &httptrace.ClientTrace{GotFirstResponseByte: endTurn}
	p.forwardAuth.ServeHTTP(w, r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
}
