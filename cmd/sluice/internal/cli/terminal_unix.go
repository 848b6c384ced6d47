//go:build unix

package cli

import (
	"os"

	"golang.org/x/sys/unix"
)

func terminalColumns(f *os.File) (columns int, isTerminal bool) {
	conn, err := f.SyscallConn() // f.Fd would make the file blocking
	if err != nil {
		return 0, false
	}
	_ = conn.Control(func(fd uintptr) {
		if size, err := unix.IoctlGetWinsize(int(fd), unix.TIOCGWINSZ); err == nil {
			columns, isTerminal = int(size.Col), true
		}
	})
	return columns, isTerminal
}
