package reply

import "net/http"

// Routers wrap the server's writer in their own. These interfaces recognize them without importing them.
type (
	// A ginWriter keeps the status until the first write, or until all handlers have returned.
	ginWriter interface {
		Status() int
		Written() bool
	}
	// An echoWriter belongs to a router whose handlers return errors instead of writing them.
	echoWriter interface {
		Before(func())
		After(func())
	}
)

// HandlerStatus returns the status that the handler has set, or 0 if there is none yet. Unlike Status,
// it also sees a status that was set on Gin's writer instead of on w.
func (w *Writer) HandlerStatus() int {
	if gin, ok := find[ginWriter](w.ResponseWriter); ok && (gin.Written() || gin.Status() != http.StatusOK) {
		return gin.Status()
	}
	return w.status
}

// LeftToRouter reports whether a handler that has returned has left the response to its router.
// That is how handlers of Echo and Gin report errors. Elsewhere, no response means status 200.
func (w *Writer) LeftToRouter() bool {
	_, gin := find[ginWriter](w.ResponseWriter)
	// Gin's handlers write around w, perhaps to a buffer that doesn't count as written.
	gin = gin && w.Header().Get("Content-Type") == ""
	_, echo := find[echoWriter](w.ResponseWriter)
	return (gin || echo) && !w.hijacked && w.HandlerStatus() == 0
}
