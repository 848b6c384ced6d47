//go:build !linux || race

package rawconn

import "net"

// Wrap returns c. The race detector needs the ordinary system calls, to know that a read follows its write.
func Wrap(c net.Conn) net.Conn { return c }
