//go:build !linux

package retransmit

import "net"

// Sooner does nothing on this system.
func Sooner(net.Conn) {}
