//go:build !linux

package servecmd

import (
	"errors"
	"net"
)

// peerProcess always fails: only Linux has the reload socket.
func peerProcess(*net.UnixConn) (pid, uid int, err error) { return 0, 0, errors.ErrUnsupported }
