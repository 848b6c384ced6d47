package routers

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/gofiber/fiber/v2"
	"github.com/gofiber/fiber/v2/middleware/adaptor"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
)

func forFiber(limit func(http.Handler) http.Handler) fiber.Handler {
	return func(c *fiber.Ctx) error {
		r, err := adaptor.ConvertRequest(c, true)
		if err != nil {
			return fiber.ErrBadRequest
		}
		res, allowed := httptest.NewRecorder(), false
		setHeaders := func() {
			for name, values := range res.Header() {
				c.Set(name, strings.Join(values, ", "))
			}
		}
		limit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			allowed = true
			setHeaders()
			c.SetUserContext(r.Context())
			if err = c.Next(); err != nil {
				writeHeader(c, w, http.StatusInternalServerError)
				return
			}
			if f := c.Context(); f.ConnRequestNum() > 0 && (f.IsBodyStream() || f.Hijacked()) {
				c.Locals(r, heldLease{httplimit.TakeLease(r.Context())})
			}
			writeHeader(c, w, c.Response().StatusCode())
		})).ServeHTTP(res, r.WithContext(c.UserContext()))
		if allowed {
			return err
		}
		setHeaders()
		return c.Status(res.Code).Send(res.Body.Bytes())
	}
}

// writeHeader shows the middleware a status, and lets it make the response private.
func writeHeader(c *fiber.Ctx, w http.ResponseWriter, status int) {
	names := []string{
		"Cache-Control", "Vary", "CDN-Cache-Control", "Cloudflare-CDN-Cache-Control",
		"Surrogate-Control", "Edge-Control", "X-Accel-Expires",
	}
	h := &c.Response().Header
	for _, name := range names {
		w.Header().Del(name)
		for _, value := range h.PeekAll(name) {
			w.Header().Add(name, string(value))
		}
		h.Del(name)
	}
	w.WriteHeader(status)
	for _, name := range names {
		for _, value := range w.Header().Values(name) {
			h.Add(name, value)
		}
	}
}

// Fiber's server closes a heldLease when the stream or WebSocket has ended.
type heldLease struct{ *client.Lease }

func (l heldLease) Close() error { return l.Release(context.Background()) }
