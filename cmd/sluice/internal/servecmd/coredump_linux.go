package servecmd

import (
	"errors"

	"golang.org/x/sys/unix"
)

// disableCoreDumps keeps the system from writing this process's memory to a file. The size limit alone does not do that where
// kernel.core_pattern names a program, such as systemd-coredump.
func disableCoreDumps() error {
	return errors.Join(unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}), unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0))
}
