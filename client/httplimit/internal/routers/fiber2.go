package routers

import (
	"net/http"
	"net/http/httptest"

	"github.com/gofiber/fiber/v2"
	"github.com/gofiber/fiber/v2/middleware/adaptor"
)

func forFiber(limit func(http.Handler) http.Handler) fiber.Handler {
	return func(c *fiber.Ctx) error {
		r, err := adaptor.ConvertRequest(c, true)
		if err != nil {
			return fiber.ErrBadRequest
		}
		res, allowed := httptest.NewRecorder(), false
		limit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			allowed = true
			c.SetUserContext(r.Context())
			status := http.StatusInternalServerError // tells the middleware that the handler failed
			if err = c.Next(); err == nil {
				status = c.Response().StatusCode()
			}
			w.WriteHeader(status)
		})).ServeHTTP(res, r.WithContext(c.UserContext()))
		for name := range res.Header() {
			if !allowed || c.GetRespHeader(name) == "" {
				c.Set(name, res.Header().Get(name))
			}
		}
		if allowed {
			return err
		}
		return c.Status(res.Code).Send(res.Body.Bytes())
	}
}
