package main

import (
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A process that was started as a job gets a signal when its parent dies. Linux stores that setting
// only for the main thread. A node executes itself again at startup (see slack.Take), and would lose
// the setting if main had moved to another thread by then. Only an init function can keep main on
// the main thread.
func init() {
	var signal int32
	_, _, errno := unix.RawSyscall(unix.SYS_PRCTL, unix.PR_GET_PDEATHSIG, uintptr(unsafe.Pointer(&signal)), 0)
	if errno == 0 && signal != 0 {
		runtime.LockOSThread()
	}
}
