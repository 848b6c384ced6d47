// Package routers has the functions that users copy to add the middleware to Gin and Fiber, and tests
// the middleware in these and other routers. It is a module of its own, so that the client's users
// don't depend on the routers. docs/code.md shows gin.go and fiber2.go.
package routers
