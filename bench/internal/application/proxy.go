package application

import (
	"bytes"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
)

// Delay is what the Proxy adds to the time that the example takes.
const Delay = 100 * time.Millisecond

// A Proxy stands in front of the example. One goroutine at a time may call Serve, Hang and Refuse.
type Proxy struct {
	server *http.Server // nil: connections are refused
	hangs  atomic.Bool

	mu       sync.Mutex           // guards arrivals
	arrivals map[string][]arrival // by Authorization header, in order
}

// An arrival is a lookup, or a poll of the feed.
type arrival struct {
	at     time.Time
	isPoll bool
	keys   int // of a lookup
}

// Serve makes the proxy pass requests on. It delays lookups before the example gets them. It delays
// the responses to polls instead, so that a change reaches Sluice as late as it can.
func (p *Proxy) Serve() error {
	p.hangs.Store(false)
	if p.server != nil {
		return nil
	}
	listener, err := net.Listen("tcp", proxyAddress)
	if err != nil {
		return err
	}
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: appAddress})
	forward.Transport = &http.Transport{MaxIdleConnsPerHost: 64}
	forward.ErrorLog = log.New(io.Discard, "", 0) // a node that stops cancels its requests
	forward.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path == changesPath {
			time.Sleep(Delay)
		}
		return nil
	}
	p.server = &http.Server{Handler: p.delayed(forward)}
	go p.server.Serve(listener)
	return nil
}

func (p *Proxy) delayed(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // if the caller has left, forwarding fails too
		r.Body = io.NopCloser(bytes.NewReader(body))
		isPoll := r.URL.Path == changesPath
		p.count(r.Header.Get("Authorization"), isPoll, body)
		if p.hangs.Load() {
			<-r.Context().Done()
			return
		}
		if !isPoll {
			time.Sleep(Delay)
		}
		next.ServeHTTP(w, r)
	}
}

// Hang makes the proxy accept requests and never respond.
func (p *Proxy) Hang() { p.hangs.Store(true) }

// Refuse closes all connections and the port.
func (p *Proxy) Refuse() error {
	server := p.server
	if p.server = nil; server == nil {
		return nil
	}
	return server.Close()
}

func (p *Proxy) count(authorization string, isPoll bool, body []byte) {
	keys := bytes.Count(body, []byte(`"`))/2 - 1 // every string except the field's name is a hash
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.arrivals == nil {
		p.arrivals = map[string][]arrival{}
	}
	p.arrivals[authorization] = append(p.arrivals[authorization], arrival{time.Now(), isPoll, keys})
}

// Calls are what one process has sent to the application.
type Calls struct {
	Lookups     []time.Time // when each arrived, in order
	Keys, Polls int         // Keys is the sum over all lookups
}

// CallsSince returns what a caller has sent since then.
func (p *Proxy) CallsSince(caller string, since time.Time) (c Calls) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range p.arrivals["Bearer "+fleet.Token(caller)] {
		switch {
		case a.at.Before(since):
		case a.isPoll:
			c.Polls++
		default:
			c.Lookups, c.Keys = append(c.Lookups, a.at), c.Keys+a.keys
		}
	}
	return c
}

// BusiestSecond returns the most lookups that a caller has sent within any one second since then.
func (p *Proxy) BusiestSecond(caller string, since time.Time) (most int) {
	lookups, first := p.CallsSince(caller, since).Lookups, 0
	for last, at := range lookups {
		for at.Sub(lookups[first]) >= time.Second {
			first++
		}
		most = max(most, last+1-first)
	}
	return most
}
