package gateway_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/zstd"

	"github.com/overten/sluice/gateway/config"
)

// allocated returns how many bytes the process allocates while f runs.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// The rig logs each request, so these also pass through the redaction of the log.
func TestAllocationsDoNotOutgrowTheRequest(t *testing.T) {
	long := strings.Repeat("a.", 12_000)
	var overrides, sameOverrides []header
	for i := range 1000 {
		overrides = append(overrides, header{"X-Http-Method", fmt.Sprint("M", i)})
		sameOverrides = append(sameOverrides, header{"X-Http-Method", "PUT"})
	}
	for name, test := range map[string]struct {
		path, key string
		headers   []header
		status    int
	}{
		"key in the request id":      {"/", "a", []header{{"X-Request-Id", long}}, 200},
		"key in a header":            {"/", "a", []header{{"Cookie", long}}, 200},
		"key in the query":           {"/?" + long, "a", nil, 200},
		"key in the path":            {"/" + long, "a", nil, 200},
		"many credentials":           {"/" + long, strings.Repeat("b ", 10_000) + "b", nil, 401},
		"bytes of the ellipsis":      {"/%E2", strings.Repeat("\xe2 \x80 \xa6 ", 5) + "b", nil, 401},
		"many methods":               {"/" + long, "a", overrides, 200},
		"the same method many times": {"/" + long, "a", sameOverrides, 200},
		"many forwarded addresses":   {"/", "", []header{{"X-Forwarded-For", strings.Repeat("127.0.0.1,", 5000) + "::1"}}, 401},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := newRig(t, setup{config: func(c *config.Config) {
				c.KeyPrefixes, c.UpstreamKey = nil, "the-key-of-the-upstream"
				c.Policy = testPolicy(t, listing("a", "tier: free"))
				c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
			}})
			r.request(t, "GET", "/", pro, nil) // connects
			var res result
			got := allocated(func() { res = r.request(t, "GET", test.path, test.key, nil, test.headers...) })
			if res.status != test.status || got > 4<<20 {
				t.Errorf("status %d after %d KiB of allocations, want %d", res.status, got>>10, test.status)
			}
		})
	}
}

// withLargeWindow compresses text as a stream whose header asks for the largest window.
func withLargeWindow(coding, text string) string {
	var b bytes.Buffer
	var w interface {
		io.WriteCloser
		Flush() error
	} = brotli.NewWriterOptions(&b, brotli.WriterOptions{Quality: 2, LGWin: 24})
	if coding == "zstd" {
		w, _ = zstd.NewWriter(&b, zstd.WithWindowSize(8<<20), zstd.WithEncoderConcurrency(1))
	}
	io.WriteString(w, text[:len(text)-1])
	w.Flush()
	io.WriteString(w, text[len(text)-1:])
	w.Close()
	return b.String()
}

func TestCompressedPromptsCostInProportionToTheirSize(t *testing.T) {
	bomb := `{"stream":true,"padding":"` + strings.Repeat("a", 6<<20) + `"}`
	const estimated, unread = 12, 502 // tokens: an unread prompt counts half the limit
	for name, test := range map[string]struct {
		coding, body string
		tokens       uint32
	}{
		"gzip bomb":   {"gzip", string(compressed([]byte(bomb), "gzip")), unread},
		"br bomb":     {"br", withLargeWindow("br", bomb), unread},
		"zstd bomb":   {"zstd", withLargeWindow("zstd", bomb), unread},
		"br window":   {"br", withLargeWindow("br", chatStream), estimated},
		"zstd window": {"zstd", withLargeWindow("zstd", chatStream), estimated},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := modelRig(t, setup{upstream: replying(http.StatusOK, textEvent+doneEvent)})
				r.request(t, "GET", "/", pro, nil) // connects
				got := allocated(func() { r.post(t, chatPath, free, test.body, header{"Content-Encoding", test.coding}) })
				if got > 5<<20 {
					t.Errorf("%d bytes cause %d KiB of allocations", len(test.body), got>>10)
				}
				r.wantTokens(t, free, "", test.tokens)
			})
		})
	}
}
