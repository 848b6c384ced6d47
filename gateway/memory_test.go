package gateway_test

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/testkit/shorttest"
)

const mebibyte = 1 << 20

func withMemory(m config.Memory) func(*config.Config) {
	return func(c *config.Config) { c.Memory = m }
}

// heldMemory returns what is claimed once all goroutines of the bubble are blocked.
func (r *rig) heldMemory() (prompts, connections int64) {
	synctest.Wait()
	return r.gateway.HeldMemory()
}

func (r *rig) wantPromptMemory(t *testing.T, want int) {
	t.Helper()
	if got, _ := r.heldMemory(); got != int64(want) {
		t.Errorf("%d bytes are held for prompts, want %d", got, want)
	}
}

// liveHeap returns the bytes of all reachable objects.
func liveHeap() int64 {
	synctest.Wait()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// beginPrompt sends the first bytes of a prompt of the given size.
func (r *rig) beginPrompt(t *testing.T, key string, size, sent int) net.Conn {
	t.Helper()
	conn := r.dial(t)
	fmt.Fprintf(conn, "POST /v1/messages HTTP/1.1\r\nHost: x\r\nX-Api-Key: %s\r\nContent-Length: %d\r\n\r\n", key, size)
	for piece := range slices.Chunk(make([]byte, sent), 16<<10) {
		conn.Write(piece)
		synctest.Wait() // so that the network's buffers stay small
	}
	return conn
}

func wantStatus(t *testing.T, conn net.Conn, want int) {
	t.Helper()
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	io.Copy(io.Discard, res.Body)
	if res.Body.Close(); res.StatusCode != want {
		t.Errorf("status %d, want %d", res.StatusCode, want)
	}
}

func TestInventedKeysDisplaceOnlyTheirOwnPrompts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 4 * mebibyte
		r := modelRig(t, setup{upstream: replying(200, "{}"), config: withMemory(config.Memory{Prompts: limit})})
		slow := r.beginPrompt(t, daily, mebibyte, mebibyte-1)
		before := liveHeap()
		var flood []net.Conn
		for i := range 40 {
			flood = append(flood, r.beginPrompt(t, fmt.Sprint("sk_live_", i), mebibyte, mebibyte/2))
		}
		r.wantPromptMemory(t, limit-1)
		if grown := liveHeap() - before; grown > 3*limit {
			t.Errorf("the heap grew by %d MiB", grown/mebibyte)
		}
		wantStatus(t, flood[0], http.StatusServiceUnavailable)
		if res := r.post(t, chatPath, unlisted, chat); res.status != 200 {
			t.Errorf("a new prompt gets %d", res.status)
		}
		io.WriteString(slow, " ")
		wantStatus(t, slow, 200)
		for _, conn := range flood {
			conn.Close()
		}
		r.wantPromptMemory(t, 0)
		r.logs.want(t, "the memory limit for prompts was reached", 1)
	})
}

func TestAStalledPromptIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{})
		conn := r.beginPrompt(t, free, 1000, 500)
		time.Sleep(gateway.PromptSilence - time.Second)
		io.WriteString(conn, " ")
		start := time.Now()
		r.wantPromptMemory(t, 501)
		wantStatus(t, conn, http.StatusBadRequest)
		wantElapsed(t, start, gateway.PromptSilence+10*time.Millisecond) // the gateway waits for the rest
		r.wantPromptMemory(t, 0)
	})
}

func TestADeniedKeyHoldsNoLargePrompt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: replying(200, "{}")})
		if res := r.post(t, chatPath, free, chat+strings.Repeat(" ", mebibyte)); res.status != 200 || r.left(t, free) != 9 {
			t.Fatalf("status %d, and %d of 10 requests are left", res.status, r.left(t, free))
		}
		for range 9 {
			r.request(t, "GET", "/", free, nil)
		}
		for key, status := range map[string]int{free: http.StatusTooManyRequests, suspended: http.StatusForbidden} {
			conn := r.beginPrompt(t, key, 8*mebibyte, mebibyte)
			r.wantPromptMemory(t, 0)
			wantStatus(t, conn, status)
		}
		unsized, w := io.Pipe()
		defer w.Close()
		go w.Write(make([]byte, mebibyte))
		res := r.request(t, "POST", chatPath, free, unsized)
		if res.wantAPIError(t, http.StatusTooManyRequests, "requests"); res.number(t, "Retry-After") < 59 {
			t.Error(res.header)
		}
	})
}

func TestAPromptIsFreedWhenItsAnswerBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: stalling(textEvent)})
		body := chatStream + strings.Repeat(" ", 8*mebibyte) // far more than the rig itself allocates
		before := liveHeap()
		defer r.open(t, free, body).Close()
		r.wantPromptMemory(t, 0)
		if grown := liveHeap() - before; grown >= int64(len(body)) {
			t.Errorf("the heap grew by %d KiB", grown>>10)
		}
		runtime.KeepAlive(body)
	})
}

func TestEvictingASentPromptDoesNoHarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 600 << 10
		r := modelRig(t, setup{config: withMemory(config.Memory{Prompts: mebibyte}), upstream: func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			time.Sleep(time.Minute)
			io.WriteString(w, "{}")
		}})
		first, second := r.beginPrompt(t, free, size, size), r.beginPrompt(t, unlisted, size, size)
		r.wantPromptMemory(t, size)
		wantStatus(t, first, 200)
		wantStatus(t, second, 200)
	})
}

func TestAPromptEvictedBeforeItIsSentGets503(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 7 * mebibyte // more than the network buffers
		r := modelRig(t, setup{config: withMemory(config.Memory{Prompts: size}), upstream: func(_ http.ResponseWriter, r *http.Request) {
			time.Sleep(time.Second)
			io.Copy(io.Discard, r.Body)
		}})
		first := r.beginPrompt(t, daily, size, size)
		r.beginPrompt(t, free, 2, 1)
		wantStatus(t, first, http.StatusServiceUnavailable)
		r.wantTokens(t, daily, "", 0)
	})
}

// isClosed reports whether the gateway has closed conn, which must have nothing to read.
func isClosed(conn net.Conn) bool {
	conn.SetReadDeadline(time.Now().Add(time.Millisecond))
	_, err := conn.Read(make([]byte, 1))
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

func TestUnusedConnectionsMakeRoomForNewOnes(t *testing.T) {
	shorttest.Skip(t)
	for name, test := range map[string]struct {
		sent string
		open int // of 40
	}{
		"silent":        {"", 32},
		"large headers": {"GET / HTTP/1.1\r\nCookie: " + strings.Repeat("a", 16<<10), 4},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := newRig(t, setup{config: withMemory(config.Memory{Connections: mebibyte}), upstream: func(_ http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/slow" {
					time.Sleep(time.Minute)
				}
			}})
			slow := r.dial(t)
			fmt.Fprintf(slow, "GET /slow HTTP/1.1\r\nHost: x\r\nX-Api-Key: %s\r\n\r\n", pro)
			var flood []net.Conn
			for i := range 40 {
				synctest.Wait()
				flood = append(flood, r.dial(t))
				io.WriteString(flood[i], test.sent)
			}
			synctest.Wait()
			for i, conn := range flood {
				if closed := isClosed(conn); closed != (i < len(flood)-test.open) {
					t.Errorf("connection %d: closed is %v", i, closed)
				}
			}
			if res := r.request(t, "GET", "/", pro, nil); res.status != 200 {
				t.Errorf("a new client gets %d", res.status)
			}
			wantStatus(t, slow, 200)
			time.Sleep(time.Hour)
			if _, held := r.heldMemory(); held != 0 {
				t.Errorf("%d bytes are held after all timeouts", held)
			}
		})
	}
}

func TestAClientThatReadsNoRejectionsIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{config: func(c *config.Config) {
			c.Responses = refusals(t, "{invalid_api_key: &large {body: "+strings.Repeat("a", 64<<10)+"}, rate_limit_exceeded: *large}")
		}})
		io.WriteString(r.dial(t), strings.Repeat("GET / HTTP/1.1\r\nHost: x\r\n\r\n", 100))
		time.Sleep(gateway.RefusalTimeout - time.Second)
		_, before := r.heldMemory()
		time.Sleep(2 * time.Second)
		if _, after := r.heldMemory(); before == 0 || after != 0 {
			t.Errorf("%d bytes are held before the timeout, and %d after it", before, after)
		}
	})
}

// A client of HTTP/2 that grants no window keeps each rejection from being sent.
func TestRejectedStreamsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := overTLS(t, setup{config: withMemory(config.Memory{Connections: mebibyte})})
		config := r.trust.Clone()
		config.NextProtos = []string{"h2"}
		conn := tls.Client(r.dial(t), config)
		io.WriteString(conn, http2.ClientPreface)
		go io.Copy(io.Discard, conn)
		frames := http2.NewFramer(conn, nil)
		frames.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0})
		var block bytes.Buffer
		encoder := hpack.NewEncoder(&block)
		send := func(stream uint32, key string) {
			block.Reset()
			for _, f := range [][2]string{{":method", "GET"}, {":scheme", "https"}, {":authority", "x"}, {":path", "/"}, {"x-api-key", key}} {
				encoder.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]})
			}
			frames.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: block.Bytes(), EndHeaders: true, EndStream: true})
			synctest.Wait()
		}
		send(1, pro) // is forwarded, and protects the connection
		before := runtime.NumGoroutine()
		for i := range uint32(200) {
			send(3+2*i, suspended)
		}
		if held := runtime.NumGoroutine() - before; held < 20 || held > 40 {
			t.Errorf("%d goroutines are held, want about 30", held)
		}
		synctest.Sleep(gateway.RefusalTimeout)
		if held := runtime.NumGoroutine() - before; held > 10 {
			t.Errorf("%d goroutines are held after the timeout", held)
		}
	})
}
