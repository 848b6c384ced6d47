package routers

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"os"
	"strings"
	"testing/iotest"
	"time"

	"github.com/valyala/fasthttp"
)

// An exchange is a request, and the handler that serves it.
type exchange struct {
	name        string
	path        string // empty for /files/7
	body        string
	contentType string
	handler     func(a *app, responded <-chan struct{}, w http.ResponseWriter, r *http.Request) error
	netHTTPOnly bool
}

var (
	errForbidden = errors.New("not for you")
	upload       = strings.Repeat("0123456789", 1000)
)

// simple adapts a handler that notes nothing and waits for nothing.
func simple(h handler) func(*app, <-chan struct{}, http.ResponseWriter, *http.Request) error {
	return func(_ *app, _ <-chan struct{}, w http.ResponseWriter, r *http.Request) error { return h(w, r) }
}

// exchanges returns each way to respond after reading all, part or none of a body, and some more.
func exchanges() []exchange {
	form, formType := formWithFile()
	all := []exchange{
		{name: "unknown path", path: "/nowhere", body: upload},
		{name: "form", body: "a=1&b=2", contentType: "application/x-www-form-urlencoded", handler: simple(echoField)},
		{name: "file", body: form, contentType: formType, handler: simple(storeFile)},
		{name: "unread file", body: form, contentType: formType, handler: simple(responders["error"])},
		{name: "cut file", body: form[:len(form)/2], contentType: formType, handler: simple(storeFile), netHTTPOnly: true},
		{name: "first part of a form", body: form, contentType: formType, handler: simple(readFirstPart), netHTTPOnly: true},
		{name: "timeout", body: upload, handler: timeOutBeforeReading, netHTTPOnly: true},
	}
	for name, respond := range responders {
		all = append(all, exchange{name: name + " without a body", handler: simple(respond)})
		for amount, size := range map[string]int64{"none": 0, "part": 10, "all": 1 << 20} {
			all = append(all, exchange{name: name + " after reading " + amount, body: upload, handler: reading(size, respond)})
		}
	}
	return all
}

func reading(size int64, respond handler) func(*app, <-chan struct{}, http.ResponseWriter, *http.Request) error {
	return func(a *app, _ <-chan struct{}, w http.ResponseWriter, r *http.Request) error {
		n, err := io.Copy(io.Discard, io.LimitReader(r.Body, size))
		a.note("read:", n, err)
		return respond(w, r)
	}
}

var responders = map[string]handler{
	"nothing": func(http.ResponseWriter, *http.Request) error { return nil },
	"error":   func(http.ResponseWriter, *http.Request) error { return errForbidden },
	"panic":   func(http.ResponseWriter, *http.Request) error { panic("a bug") },
	"page": func(w http.ResponseWriter, _ *http.Request) error {
		_, err := io.WriteString(w, "<html>hello</html>")
		return err
	},
	"long page": func(w http.ResponseWriter, _ *http.Request) error {
		_, err := io.Copy(w, iotest.HalfReader(strings.NewReader(strings.Repeat(upload, 10))))
		return err
	},
	"status": func(w http.ResponseWriter, _ *http.Request) error {
		w.Header().Set("Location", "/jobs/1")
		w.WriteHeader(http.StatusCreated)
		return nil
	},
	"two statuses": func(w http.ResponseWriter, _ *http.Request) error {
		w.WriteHeader(http.StatusCreated)
		w.WriteHeader(http.StatusConflict)
		return nil
	},
	"failed copy": func(w http.ResponseWriter, _ *http.Request) error {
		_, err := io.Copy(w, iotest.ErrReader(errForbidden))
		return err
	},
	"trailer": func(w http.ResponseWriter, _ *http.Request) error {
		w.Header().Set("Trailer", "Checksum")
		io.WriteString(w, "data")
		w.Header().Set("Checksum", "1")
		return nil
	},
	"flush":  flush,
	"hijack": hijack,
	"flush and abort": func(w http.ResponseWriter, r *http.Request) error {
		flush(w, r)
		panic(http.ErrAbortHandler)
	},
}

func flush(w http.ResponseWriter, r *http.Request) error {
	if c, ok := r.Context().Value(fasthttpKey{}).(*fasthttp.RequestCtx); ok {
		c.SetBodyStreamWriter(func(w *bufio.Writer) {
			w.WriteString("first")
			w.Flush()
			w.WriteString("second")
		})
		return nil
	}
	if _, ok := w.(http.Flusher); !ok {
		return http.NewResponseController(w).Flush()
	}
	io.WriteString(w, "first")
	w.(http.Flusher).Flush()
	_, err := io.WriteString(w, "second")
	return err
}

func hijack(w http.ResponseWriter, r *http.Request) error {
	const response = "HTTP/1.1 418 Teapot\r\nContent-Length: 3\r\n\r\nown"
	if c, ok := r.Context().Value(fasthttpKey{}).(*fasthttp.RequestCtx); ok {
		c.HijackSetNoResponse(true)
		c.Hijack(func(conn net.Conn) { io.WriteString(conn, response) })
		return nil
	}
	if r.ProtoMajor == 2 { // where Gin would panic
		return http.ErrNotSupported
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return err
	}
	defer conn.Close()
	io.WriteString(conn, response)
	io.Copy(io.Discard, conn) // closing it with unread bytes could destroy the response
	return nil
}

func formWithFile() (body, contentType string) {
	var b bytes.Buffer
	form := multipart.NewWriter(&b)
	form.WriteField("a", "1")
	file, _ := form.CreateFormFile("video", "video.mp4")
	io.WriteString(file, upload)
	form.Close()
	return b.String(), form.FormDataContentType()
}

func echoField(w http.ResponseWriter, r *http.Request) error {
	_, err := io.WriteString(w, r.FormValue("b"))
	return err
}

// storeFile has the form's file written to the temporary directory, and responds with what is there.
func storeFile(w http.ResponseWriter, r *http.Request) error {
	if err := r.ParseMultipartForm(1); err != nil {
		return err
	}
	files, err := os.ReadDir(os.TempDir())
	fmt.Fprintln(w, r.MultipartForm.File["video"][0].Size, "bytes in", len(files), "temporary file")
	return err
}

func readFirstPart(w http.ResponseWriter, r *http.Request) error {
	parts, err := r.MultipartReader()
	if err != nil {
		return err
	}
	part, err := parts.NextPart()
	if err != nil {
		return err
	}
	_, err = io.Copy(w, part)
	return err
}

// timeOutBeforeReading reads the body after the client has got the timeout's response. Whether the
// server still has the body then is a race, but it must not appear shorter than it is.
func timeOutBeforeReading(a *app, responded <-chan struct{}, w http.ResponseWriter, r *http.Request) error {
	a.handlers.Add(1)
	http.TimeoutHandler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		defer a.handlers.Done()
		<-responded
		if body, err := io.ReadAll(r.Body); err == nil && string(body) != upload {
			a.note("the body has ended after", len(body), "bytes")
		}
	}), time.Millisecond, "too slow").ServeHTTP(w, r)
	return nil
}
