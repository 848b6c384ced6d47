package gateway_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/testkit/racetest"
)

// postExpecting sends the header of a request whose client waits for 100 Continue.
func postExpecting(t *testing.T, r *rig, key string, length int) (net.Conn, *bufio.Reader) {
	t.Helper()
	conn := r.dial(t)
	fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n", key, length)
	return conn, bufio.NewReader(conn)
}

func readResponse(t *testing.T, in *bufio.Reader, status int) *http.Response {
	t.Helper()
	res, err := http.ReadResponse(in, nil)
	if err != nil || res.StatusCode != status {
		t.Fatalf("got %v, %v; want status %d", res, err, status)
	}
	return res
}

// Some upstreams begin their response without a 100 Continue, and then read the body.
func TestUpstreamReadsTheUploadAfterItsHeader(t *testing.T) {
	racetest.BubbleOnOneProcessor(t, func(t *testing.T) {
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, _ *http.Request) {
			conn, buffered, _ := http.NewResponseController(w).Hijack()
			defer conn.Close()
			io.WriteString(conn, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\ngot \r\n")
			body := make([]byte, len("hello"))
			io.ReadFull(buffered, body)
			fmt.Fprintf(conn, "5\r\n%s\r\n0\r\n\r\n", body)
		}})
		conn, in := postExpecting(t, r, pro, len("hello"))
		readResponse(t, in, http.StatusContinue)
		io.WriteString(conn, "hello")
		if body, err := io.ReadAll(readResponse(t, in, http.StatusOK).Body); string(body) != "got hello" || err != nil {
			t.Errorf("the response is %q, %v", body, err)
		}
	})
}

// If the upstream declines the body, the client isn't asked for it, and gets all of a slow response.
func TestUpstreamDeclinesTheUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, "not ")
			w.(http.Flusher).Flush()
			time.Sleep(2 * time.Second)
			io.WriteString(w, "needed")
		}})
		_, in := postExpecting(t, r, pro, len("hello"))
		if body, err := io.ReadAll(readResponse(t, in, http.StatusOK).Body); string(body) != "not needed" || err != nil {
			t.Errorf("the response is %q, %v", body, err)
		}
	})
}

// A rejected client may send its body although it wasn't asked, and read the response only afterward.
func TestRejectedClientUploadsWithoutBeingAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		upload := make([]byte, 8<<20)
		conn, in := postExpecting(t, newRig(t, setup{}), "none", len(upload))
		time.Sleep(time.Second) // as curl does
		if _, err := conn.Write(upload); err != nil {
			t.Errorf("the upload: %v", err)
		}
		io.Copy(io.Discard, readResponse(t, in, http.StatusUnauthorized).Body)
		if rest, err := io.ReadAll(in); len(rest) > 0 || err != nil {
			t.Errorf("after the response: %q, %v", rest, err)
		}
	})
}
