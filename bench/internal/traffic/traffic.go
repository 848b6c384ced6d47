// Package traffic sends HTTP requests to a gateway and counts the responses by status. It writes
// and reads bytes without net/http, so that it can overload a gateway on the same machine.
package traffic

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/load"
)

// A Source returns the next request of one connection. It may reuse the bytes of the previous one.
type Source func() []byte

// Get returns a GET request with further header lines, such as "X-Api-Key: abc".
func Get(address, path string, headers ...string) []byte {
	request := fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: %s\r\n", path, address)
	for _, header := range headers {
		request = append(request, header+"\r\n"...)
	}
	return append(request, "\r\n"...)
}

// Repeat returns a Source that always has the same request.
func Repeat(request []byte) Source { return func() []byte { return request } }

// Once sends one request over a new connection.
func Once(address string, request []byte, timeout time.Duration) (Response, error) {
	c := conn{address: address, deadline: time.Now().Add(timeout)}
	defer c.close()
	return c.do(request)
}

// A Tally counts responses. Requests that got none count for the zero Response.
type Tally map[Response]int

// Total returns the number of requests.
func (t Tally) Total() (total int) {
	for _, n := range t {
		total += n
	}
	return total
}

// Status returns the number of responses with a status.
func (t Tally) Status(status int) int {
	return t[Response{Status: status}] + t[Response{Status: status, Counted: true}]
}

// String lists the counts by status, as in "200: 10, 429: 5120, no response: 2".
func (t Tally) String() string {
	parts := map[string]bool{}
	for r := range t {
		name := "no response"
		if r.Status != 0 {
			name = fmt.Sprint(r.Status)
		}
		parts[fmt.Sprintf("%s: %d", name, t.Status(r.Status))] = true
	}
	return strings.Join(slices.Sorted(maps.Keys(parts)), ", ")
}

// A Pool is a set of connections, each with its own source of requests.
type Pool struct {
	conns   []*conn
	sources []Source
}

// connectTimeout is how long a server may take to accept all connections of a pool.
const connectTimeout = time.Minute

// Connect opens a connection for each source. It does so before the first request, because an
// overloaded server accepts few connections, and a flood would then be smaller than it claims.
func Connect(address string, sources []Source) (*Pool, error) {
	p := &Pool{sources: sources}
	deadline := time.Now().Add(connectTimeout)
	for i := range sources {
		c := &conn{address: address, deadline: deadline}
		p.conns = append(p.conns, c)
		if err := c.connect(); err != nil {
			p.Close()
			return nil, fmt.Errorf("connection %d of %d: %w", i+1, len(sources), err)
		}
	}
	return p, nil
}

// Flood sends the next request over each connection as soon as it has a response. After the given
// period it waits for the requests in flight, for at most patience. It returns the responses, and
// how long all of that took.
func (p *Pool) Flood(ctx context.Context, period, patience time.Duration) (Tally, time.Duration) {
	deadline := time.Now().Add(period + patience)
	var tallies []Tally // one for each connection, so that counting takes no lock
	result := load.Closed{Workers: len(p.conns), For: period}.Run(ctx, func() load.Call {
		c, next, tally := p.conns[len(tallies)], p.sources[len(tallies)], Tally{}
		tallies = append(tallies, tally)
		c.setDeadline(deadline)
		return func(context.Context) error {
			r, err := c.do(next())
			tally[r]++
			return err
		}
	})
	sum := Tally{}
	for _, tally := range tallies {
		for r, n := range tally {
			sum[r] += n
		}
	}
	return sum, result.Elapsed
}

// Close closes the connections.
func (p *Pool) Close() {
	for _, c := range p.conns {
		c.close()
	}
}
