package wire

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
)

// The range that a node accepts for the parameter wait.
const minWait, maxWait = 10 * time.Millisecond, time.Second

// An httpConn is an HTTP/1.1 connection with at most one request in flight.
type httpConn struct {
	socket  net.Conn
	in      *bufio.Reader
	request []byte
}

type httpResponse struct {
	status     int
	overloaded bool
	last       bool // the server closes the connection
	body       []byte
}

// exchange sends the call's request, and reads the whole response.
func (c *httpConn) exchange(call *Call) (r httpResponse, err error) {
	if c.request, err = appendRequest(c.request[:0], call, time.Now()); err != nil {
		return r, err
	}
	if err := c.socket.SetDeadline(call.Deadline); err != nil {
		return r, err
	}
	if _, err := c.socket.Write(c.request); err != nil {
		return r, err
	}
	response, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return r, err
	}
	defer response.Body.Close()
	r = httpResponse{status: response.StatusCode, overloaded: response.Header.Get("X-Sluice-Overloaded") == "1", last: response.Close}
	if response.ContentLength != 0 {
		r.body, err = io.ReadAll(response.Body)
	}
	return r, err
}

func appendRequest(b []byte, call *Call, now time.Time) ([]byte, error) {
	const (
		get  = "GET %s?wait=%dms HTTP/1.1\r\nHost: limiter\r\nAuthorization: Bearer %s\r\n\r\n"
		post = "POST %s HTTP/1.1\r\nHost: limiter\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"
	)
	if call.Request == nil {
		wait := min(max(call.Deadline.Sub(now), minWait), maxWait)
		return fmt.Appendf(b, get, call.Method, millisRoundedUp(wait), call.Key), nil
	}
	body, err := protojson.Marshal(call.Request)
	return fmt.Appendf(b, post, call.Method, len(body), body), err
}

func (r httpResponse) outcome(call *Call) (Outcome, error) {
	switch {
	case r.status == http.StatusOK:
		return call.decode(r.body, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal)
	case r.status == http.StatusServiceUnavailable && r.overloaded:
		return Rejected, nil
	}
	return Failed, fmt.Errorf("HTTP status %d: %s", r.status, r.body)
}
