//go:build unix

package cli

import (
	"os"
	"syscall"
)

// outputSignals are the signals that a process gets when it cannot write its standard output or error: the reader has
// gone, or the file has reached the limit of its size.
var outputSignals = []os.Signal{syscall.SIGPIPE, syscall.SIGXFSZ}
