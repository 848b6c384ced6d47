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
				w.WriteHeader(http.StatusInternalServerError) // only the middleware sees this
				return
			}
			if f := c.Context(); f.ConnRequestNum() > 0 && (f.IsBodyStream() || f.Hijacked()) {
				c.Locals(r, heldLease{httplimit.TakeLease(r.Context())})
			}
			w.WriteHeader(c.Response().StatusCode())
		})).ServeHTTP(res, r.WithContext(c.UserContext()))
		if allowed {
			return err
		}
		setHeaders()
		return c.Status(res.Code).Send(res.Body.Bytes())
	}
}

// Fiber's server closes a heldLease when the stream or WebSocket has ended.
type heldLease struct{ *client.Lease }

func (l heldLease) Close() error { return l.Release(context.Background()) }
