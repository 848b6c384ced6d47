package gateway_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/gateway"
)

// The client gets what the upstream has sent, even if the rest of a response whose length is known takes long.
func TestSlowResponseIsNotHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := make(chan struct{})
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "8")
			io.WriteString(w, "half")
			http.NewResponseController(w).Flush()
			<-read
			io.WriteString(w, "rest")
		}})
		conn := r.dial(t)
		fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", pro)
		start := time.Now()
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		half := make([]byte, 4)
		if err == nil {
			_, err = io.ReadFull(res.Body, half)
		}
		wantElapsed(t, start, gateway.FlushInterval)
		close(read)
		if err != nil || string(half) != "half" {
			t.Fatalf("%q, %v", half, err)
		}
		rest, err := io.ReadAll(res.Body)
		if err != nil || string(rest) != "rest" {
			t.Errorf("%q, %v", rest, err)
		}
	})
}

// The gateway sends each part of a stream on at once.
func TestServerSentEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := make(chan string)
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			for event := range next {
				fmt.Fprintf(w, "data: %s\n\n", event)
				http.NewResponseController(w).Flush()
			}
		}})
		req, _ := http.NewRequestWithContext(context.Background(), "GET", r.url+"/events", nil)
		req.Header.Set("Authorization", "BEARER  "+free)
		start := time.Now()
		sent := make(chan struct{})
		go func() {
			defer close(sent)
			next <- "1"
		}()
		res, err := r.transport.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		<-sent
		lines := bufio.NewReader(res.Body)
		for _, event := range []string{"1", "2"} {
			if event != "1" {
				next <- event
			}
			line, err := lines.ReadString('\n')
			if err != nil || line != "data: "+event+"\n" {
				t.Fatalf("line %q, %v", line, err)
			}
			lines.ReadString('\n')
		}
		wantElapsed(t, start, 0)
		close(next)
		if _, err := io.ReadAll(lines); err != nil {
			t.Error(err)
		}
	})
}
