// Package routers has the functions that users copy to add the middleware to Gin and Fiber, and tests
// the middleware in these and other routers. It is a module of its own, so that the client's users
// don't depend on the routers. client/README.md tells users to copy gin.go, fiber2.go or fiber3.go.
package routers
