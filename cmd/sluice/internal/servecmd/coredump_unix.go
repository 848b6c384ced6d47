//go:build unix && !linux

package servecmd

import "syscall"

// disableCoreDumps keeps the system from writing this process's memory to a file.
func disableCoreDumps() error { return syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}) }
