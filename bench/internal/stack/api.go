package stack

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"sync"

	"github.com/overten/sluice/bench/internal/process"
)

const apiCommand = "api"

// reachedPath is where the API and each app report, as a JSON object, how many requests they have
// served for each path. Apps do not limit it.
const reachedPath = "/reached"

// A counter counts requests by path.
type counter struct {
	mu    sync.Mutex // guards paths
	paths map[string]int
}

func newCounter() *counter { return &counter{paths: map[string]int{}} }

func (c *counter) add(path string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paths[path]++
}

func (c *counter) json() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	text, _ := json.Marshal(c.paths) // such a map cannot fail
	return text
}

// runAPI serves the API until the parent process stops it.
func runAPI() error {
	listener, err := net.Listen("tcp", apiAddress)
	if err != nil {
		return err
	}
	go serveAPI(listener)
	process.Hold("listening")
	return nil
}

// serveAPI responds to every request with an empty 200. It understands only requests without a
// body, and so takes much less of the machine from the gateway than net/http would.
func serveAPI(listener net.Listener) {
	reached := newCounter()
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go serveConn(conn, reached)
	}
}

func serveConn(conn net.Conn, reached *counter) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	empty := okResponse(nil)
	for {
		path, err := readPath(in)
		if err != nil {
			return
		}
		response := empty
		if path == reachedPath {
			response = okResponse(reached.json())
		} else {
			reached.add(path)
		}
		if _, err := conn.Write(response); err != nil {
			return
		}
	}
}

func okResponse(body []byte) []byte {
	return fmt.Appendf(nil, "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
}

// readPath reads the head of a request, and returns its path.
func readPath(in *bufio.Reader) (string, error) {
	line, err := in.ReadSlice('\n')
	_, target, _ := bytes.Cut(line, []byte(" "))
	target, _, _ = bytes.Cut(target, []byte(" "))
	path := string(target)
	for err == nil && len(line) > len("\r\n") {
		line, err = in.ReadSlice('\n')
	}
	return path, err
}
