//go:build !linux

package httpbody

import "net"

// IsClosedByClient always reports false on this system.
func IsClosedByClient(net.Conn) bool { return false }
