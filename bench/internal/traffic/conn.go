package traffic

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"strconv"
	"time"
)

// A Response has what the load generator reads of an HTTP response.
type Response struct {
	Status  int
	Counted bool // it has the header X-RateLimit-Remaining
}

// A conn is an HTTP/1.1 connection with one request in flight at most. It connects again after an
// error, or if the server has announced that it closes the connection.
type conn struct {
	address  string
	deadline time.Time // for connecting, writing and reading

	socket net.Conn // nil: not connected
	in     *bufio.Reader
}

func (c *conn) connect() error {
	socket, err := (&net.Dialer{Deadline: c.deadline, KeepAlive: -1}).Dial("tcp", c.address)
	if err != nil {
		return err
	}
	c.socket, c.in = socket, bufio.NewReader(socket)
	return socket.SetDeadline(c.deadline)
}

func (c *conn) setDeadline(deadline time.Time) {
	if c.deadline = deadline; c.socket != nil {
		_ = c.socket.SetDeadline(deadline) // if the socket is broken, the next request says so
	}
}

func (c *conn) close() {
	if c.socket != nil {
		_ = c.socket.Close()
		c.socket = nil
	}
}

// do sends a request and reads the whole response. With an error it returns the zero Response.
func (c *conn) do(request []byte) (r Response, err error) {
	if c.socket == nil {
		err = c.connect()
	}
	if err == nil {
		_, err = c.socket.Write(request)
	}
	last := false
	if err == nil {
		r, last, err = readResponse(c.in)
	}
	if err != nil || last {
		c.close()
	}
	if err != nil {
		return Response{}, err
	}
	return r, nil
}

// readResponse reads a response with its body. last reports whether the server closes the
// connection after it. Unlike http.ReadResponse it allocates nothing unless the body is chunked.
func readResponse(in *bufio.Reader) (r Response, last bool, err error) {
	line, err := in.ReadSlice('\n')
	if err != nil {
		return r, false, err
	}
	if len(line) < len("HTTP/1.1 200") || !bytes.HasPrefix(line, []byte("HTTP/1.")) {
		return r, false, fmt.Errorf("%q is not a status line", line)
	}
	if r.Status, err = strconv.Atoi(string(line[len("HTTP/1.1 "):len("HTTP/1.1 200")])); err != nil {
		return r, false, err
	}
	length, chunked := -1, false
	for {
		if line, err = in.ReadSlice('\n'); err != nil {
			return r, false, err
		}
		name, value, ok := bytes.Cut(line, []byte(":"))
		switch {
		case !ok:
			return r, last, skipBody(in, length, chunked)
		case is(name, "Content-Length"):
			if length, err = strconv.Atoi(string(bytes.TrimSpace(value))); err != nil {
				return r, false, err
			}
		case is(name, "Transfer-Encoding"):
			chunked = true
		case is(name, "Connection"):
			last = is(bytes.TrimSpace(value), "close")
		case is(name, "X-RateLimit-Remaining"):
			r.Counted = true
		}
	}
}

// is compares ASCII text without regard to case.
func is(text []byte, word string) bool {
	return len(text) == len(word) && bytes.EqualFold(text, []byte(word))
}

// skipBody reads a body without trailers. A negative length means that the response states none.
func skipBody(in *bufio.Reader, length int, chunked bool) error {
	if chunked {
		if _, err := io.Copy(io.Discard, httputil.NewChunkedReader(in)); err != nil {
			return err
		}
		length = len("\r\n")
	}
	if length < 0 {
		return errors.New("the response does not say how long its body is")
	}
	_, err := in.Discard(length)
	return err
}
