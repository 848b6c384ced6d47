//go:build !unix

package cli

import (
	"os"
	"syscall"
)

// outputSignals are the signals that a process gets when it cannot write its standard output or error.
var outputSignals = []os.Signal{syscall.SIGPIPE}
