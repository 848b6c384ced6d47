package routers

import (
	"net/http"

	"github.com/gin-gonic/gin"
)

func forGin(limit func(http.Handler) http.Handler) gin.HandlerFunc {
	return func(c *gin.Context) {
		allowed, original := false, c.Writer
		limit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			allowed, c.Request, c.Writer = true, r, limitedWriter{original, w}
			defer func() { c.Writer = original }()
			c.Next()
		})).ServeHTTP(original, c.Request)
		if !allowed {
			c.Abort()
		}
	}
}

// A limitedWriter lets the middleware complete the headers before Gin sends them.
type limitedWriter struct {
	gin.ResponseWriter
	limited http.ResponseWriter
}

func (w limitedWriter) begin() gin.ResponseWriter {
	if !w.Written() {
		w.limited.WriteHeader(w.Status())
	}
	return w.ResponseWriter
}

func (w limitedWriter) Write(b []byte) (int, error)       { return w.begin().Write(b) }
func (w limitedWriter) WriteString(s string) (int, error) { return w.begin().WriteString(s) }
func (w limitedWriter) WriteHeaderNow()                   { w.begin().WriteHeaderNow() }
func (w limitedWriter) Flush()                            { w.begin().Flush() }
func (w limitedWriter) Unwrap() http.ResponseWriter       { return w.ResponseWriter }
