package routers

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"
	chimiddleware "github.com/go-chi/chi/v5/middleware"
	fiber2 "github.com/gofiber/fiber/v2"
	fiber3 "github.com/gofiber/fiber/v3"
	echo4 "github.com/labstack/echo/v4"
	echo5 "github.com/labstack/echo/v5"
	"github.com/valyala/fasthttp"
	"github.com/valyala/fasthttp/fasthttpadaptor"

	"github.com/overten/sluice/internal/testkit/testlog"
)

type middleware = func(http.Handler) http.Handler

// A handler fails by returning an error, which its router turns into status 403.
type handler func(w http.ResponseWriter, r *http.Request) error

// An app is one handler at /files/{id}, in some router. The routers' outermost middleware notes what
// it sees of each request, as an access log would.
type app struct {
	limits  []middleware
	handler handler
	http2   bool

	notes    testlog.Log
	handlers sync.WaitGroup // the goroutines that may outlive a response
}

func (a *app) note(values ...any) { fmt.Fprintln(&a.notes, values...) }

// A router serves an app. stop returns when all requests have ended.
type router struct {
	name    string
	serve   func(t *testing.T, a *app) (url string, stop func())
	netHTTP bool // false for fasthttp
}

var routers = []router{
	{"net-http", overNetHTTP(func(a *app) http.Handler { return a.logged(a.limited(a.mux())) }), true},
	{"TimeoutHandler", overNetHTTP(func(a *app) http.Handler { return http.TimeoutHandler(a.limited(a.mux()), time.Hour, "") }), true},
	{"chi", overNetHTTP(inChi), true},
	{"Gin", overNetHTTP(inGin), true},
	{"Echo 4", overNetHTTP(inEcho4), true},
	{"Echo 5", overNetHTTP(inEcho5), true},
	{"around Echo 4", overNetHTTP(func(a *app) http.Handler { return a.limited(newEcho4(a)) }), true},
	{"Fiber 2", overFasthttp(func(a *app) fasthttp.RequestHandler { return inFiber2(a, forFiber) }), false},
	{"Fiber 3", overFasthttp(func(a *app) fasthttp.RequestHandler { return inFiber3(a, forFiber3) }), false},
}

func overNetHTTP(build func(*app) http.Handler) func(*testing.T, *app) (string, func()) {
	return func(_ *testing.T, a *app) (string, func()) {
		h := build(a)
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			defer a.notePanic()
			a.handlers.Add(1) // Close doesn't wait for hijacked connections
			defer a.handlers.Done()
			h.ServeHTTP(w, r)
		}))
		server.Config.ErrorLog = log.New(serverLog{a}, "", 0)
		server.Config.Protocols = protocols(a.http2)
		server.Start()
		return server.URL, func() {
			server.Close()
			a.handlers.Wait()
		}
	}
}

func protocols(http2 bool) *http.Protocols {
	p := new(http.Protocols)
	p.SetHTTP1(!http2)
	p.SetUnencryptedHTTP2(http2)
	return p
}

// notePanic must be deferred. It aborts the response, as net/http would.
func (a *app) notePanic() {
	if p := recover(); p != nil {
		a.note("panic:", fmt.Sprintf("%.40v", p)) // a stack may follow
		panic(http.ErrAbortHandler)
	}
}

// A serverLog notes the complaints of net/http, without the callers that they name.
type serverLog struct{ app *app }

func (l serverLog) Write(line []byte) (int, error) {
	l.app.note(fmt.Sprintf("server: %.35s", line))
	return len(line), nil
}

func overFasthttp(build func(*app) fasthttp.RequestHandler) func(*testing.T, *app) (string, func()) {
	return func(t *testing.T, a *app) (string, func()) {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server := &fasthttp.Server{Handler: build(a), Logger: log.New(serverLog{a}, "", 0)}
		a.handlers.Go(func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				a.handlers.Go(func() { server.ServeConn(conn) })
			}
		})
		return "http://" + listener.Addr().String(), func() {
			listener.Close()
			a.handlers.Wait()
		}
	}
}

func (a *app) limited(h http.Handler) http.Handler {
	for _, limit := range a.limits {
		h = limit(h)
	}
	return h
}

func (a *app) logged(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r)
		a.note("route:", r.Pattern, r.PathValue("id"), r.Form)
	})
}

func (a *app) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := a.handler(w, r); err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
	}
}

func (a *app) mux() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/files/{id}", a)
	return mux
}

func inChi(a *app) http.Handler {
	router := chi.NewRouter()
	router.Use(func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			logged := chimiddleware.NewWrapResponseWriter(w, r.ProtoMajor)
			next.ServeHTTP(logged, r)
			a.note("log:", logged.Status(), logged.BytesWritten(), chi.URLParam(r, "id"))
		})
	})
	router.Use(a.limits...)
	router.Handle("/files/{id}", a)
	return router
}

func inGin(a *app) http.Handler {
	gin.SetMode(gin.ReleaseMode)
	router := gin.New()
	router.Use(func(c *gin.Context) {
		c.Next()
		if err := c.Errors.Last(); err != nil {
			c.String(http.StatusForbidden, err.Error())
		}
		a.note("log:", c.Writer.Status(), c.IsAborted(), c.Param("id"))
	})
	for _, limit := range a.limits {
		router.Use(forGin(limit))
	}
	router.Any("/files/:id", func(c *gin.Context) {
		if err := a.handler(c.Writer, c.Request); err != nil {
			c.Error(err)
		}
	})
	return router
}

// newEcho4 returns the app without its limits.
func newEcho4(a *app) *echo4.Echo {
	e := echo4.New()
	e.Logger.SetOutput(new(testlog.Log))
	e.Use(func(next echo4.HandlerFunc) echo4.HandlerFunc {
		return func(c echo4.Context) error {
			err := next(c)
			a.note("log:", c.Response().Committed, c.Param("id"), err)
			return err
		}
	})
	e.Any("/files/:id", func(c echo4.Context) error {
		if err := a.handler(c.Response(), c.Request()); err != nil {
			return echo4.NewHTTPError(http.StatusForbidden, err.Error())
		}
		return nil
	})
	return e
}

func inEcho4(a *app) http.Handler {
	e := newEcho4(a)
	for _, limit := range a.limits {
		e.Use(echo4.WrapMiddleware(limit))
	}
	return e
}

func inEcho5(a *app) http.Handler {
	e := echo5.New()
	e.Logger = new(testlog.Log).Logger(0)
	for _, limit := range a.limits {
		e.Use(echo5.WrapMiddleware(limit))
	}
	e.Any("/files/:id", func(c *echo5.Context) error {
		if err := a.handler(c.Response(), c.Request()); err != nil {
			return echo5.NewHTTPError(http.StatusForbidden, err.Error())
		}
		return nil
	})
	return e
}

// serveInFiber calls the app's handler with ctx, and copies what it writes to Fiber's response.
func (a *app) serveInFiber(ctx context.Context, c *fasthttp.RequestCtx) error {
	var r http.Request
	if err := fasthttpadaptor.ConvertRequest(c, &r, true); err != nil {
		return err
	}
	w := httptest.NewRecorder()
	err := a.handler(w, r.WithContext(context.WithValue(ctx, fasthttpKey{}, c)))
	if w.Code != http.StatusOK {
		c.SetStatusCode(w.Code)
	}
	for name := range w.Header() {
		c.Response.Header.Set(name, w.Header().Get(name))
	}
	if w.Body.Len() > 0 {
		c.Write(w.Body.Bytes())
	}
	return err
}

// fasthttpKey is the context key under which a handler in Fiber finds the *fasthttp.RequestCtx.
type fasthttpKey struct{}

// recovered returns the result of next, or an error for its panic.
func (a *app) recovered(next func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = errors.New(fmt.Sprint("panic: ", p))
		}
		a.note("log:", err)
	}()
	return next()
}

func inFiber2(a *app, adapt func(middleware) fiber2.Handler) fasthttp.RequestHandler {
	router := fiber2.New()
	router.Use(func(c *fiber2.Ctx) error { return a.recovered(c.Next) })
	for _, limit := range a.limits {
		router.Use(adapt(limit))
	}
	router.All("/files/:id", func(c *fiber2.Ctx) error {
		if err := a.serveInFiber(c.UserContext(), c.Context()); err != nil {
			return fiber2.NewError(http.StatusForbidden, err.Error())
		}
		return nil
	})
	return router.Handler()
}

func inFiber3(a *app, adapt func(middleware) fiber3.Handler) fasthttp.RequestHandler {
	router := fiber3.New()
	router.Use(func(c fiber3.Ctx) error { return a.recovered(c.Next) })
	for _, limit := range a.limits {
		router.Use(adapt(limit))
	}
	router.All("/files/:id", func(c fiber3.Ctx) error {
		if err := a.serveInFiber(c.Context(), c.RequestCtx()); err != nil {
			return fiber3.NewError(http.StatusForbidden, err.Error())
		}
		return nil
	})
	return router.Handler()
}
