package application

import (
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

	mu       sync.Mutex             // guards arrivals
	arrivals map[string][]time.Time // by Authorization header, in order
}

// Serve makes the proxy pass requests on, each after the Delay.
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
	p.server = &http.Server{Handler: p.delayed(forward)}
	go p.server.Serve(listener)
	return nil
}

func (p *Proxy) delayed(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		p.count(r.Header.Get("Authorization"))
		if p.hangs.Load() {
			_, _ = io.Copy(io.Discard, r.Body) // only then does net/http notice that the caller has left
			<-r.Context().Done()
			return
		}
		time.Sleep(Delay)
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

func (p *Proxy) count(authorization string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.arrivals == nil {
		p.arrivals = map[string][]time.Time{}
	}
	p.arrivals[authorization] = append(p.arrivals[authorization], time.Now())
}

// BusiestSecond returns the most requests that a caller has sent within any one second since then.
func (p *Proxy) BusiestSecond(caller string, since time.Time) (most int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	arrivals, first := p.arrivals["Bearer "+fleet.Token(caller)], 0
	for last, at := range arrivals {
		for first <= last && (arrivals[first].Before(since) || at.Sub(arrivals[first]) >= time.Second) {
			first++
		}
		most = max(most, last+1-first)
	}
	return most
}
