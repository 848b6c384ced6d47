package gateway_test

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/zstd"

	"github.com/overten/sluice/limiter/contract"
)

// compressed returns body after these formats were applied in turn.
func compressed(body []byte, formats string) []byte {
	for format := range strings.FieldsSeq(formats) {
		var b bytes.Buffer
		var w io.WriteCloser
		switch format {
		case "gzip":
			w, _ = gzip.NewWriterLevel(&b, gzip.BestCompression) // the default level makes a weaker bomb
		case "zlib":
			w = zlib.NewWriter(&b)
		case "flate":
			w, _ = flate.NewWriter(&b, flate.DefaultCompression)
		case "br":
			w = brotli.NewWriter(&b)
		case "zstd":
			w, _ = zstd.NewWriter(&b)
		}
		w.Write(body)
		w.Close()
		body = b.Bytes()
	}
	return body
}

// A compressed error is judged as a plain one is.
func TestCompressedErrors(t *testing.T) {
	const own = `{"success":false,"error":"validation_error","message":"/email: is taken"}`
	for encoding, formats := range map[string]string{
		"GZIP": "gzip", "x-gzip": "gzip", "deflate": "zlib", "Deflate": "flate", "br": "br", "zstd": "zstd", "Identity": "",
		"gzip, br": "gzip br", "zstd\nidentity,gzip": "zstd gzip",
	} {
		runInBubble(t, encoding, func(t *testing.T) {
			bodies := map[string][]byte{
				"/own":     compressed([]byte(own), formats),
				"/trace":   compressed([]byte(`{"trace":"main.go:17"}`), formats),
				"/padded":  compressed([]byte(own+strings.Repeat(" ", 1<<20)), formats),
				"/damaged": compressed([]byte(own), formats)[:20],
			}
			values := strings.Split(encoding, "\n")
			r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
				w.Header()["Content-Encoding"] = values
				w.WriteHeader(http.StatusUnprocessableEntity)
				w.Write(bodies[r.URL.Path])
			}})
			for path, body := range bodies {
				res := r.request(t, "GET", path, free, nil)
				if path != "/own" {
					res.wantError(t, contract.ValidationError)
					if bytes.Equal(res.body, body) || res.header["Content-Encoding"] != nil {
						t.Errorf("%s is not replaced: %v", path, res.header)
					}
				} else if !bytes.Equal(res.body, body) || !slices.Equal(res.header["Content-Encoding"], values) {
					t.Errorf("the contract's error became %q, %v", res.body, res.header)
				}
			}
		})
	}
}
