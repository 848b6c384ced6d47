//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package journal

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// lockFile locks f until it is closed, or the process ends. It returns errInUse if another process
// holds the lock.
func lockFile(f *os.File) error {
	switch err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); {
	case err == nil:
		return nil
	case errors.Is(err, syscall.EWOULDBLOCK):
		return errInUse
	default:
		return fmt.Errorf("%w: %w", errNoLock, err)
	}
}

// copyOwner gives the file at path the user and group of model. Only root can do that, and other
// users keep the files that they create.
func copyOwner(path string, model os.FileInfo) error {
	owner, ok := model.Sys().(*syscall.Stat_t)
	if !ok || os.Geteuid() != 0 {
		return nil
	}
	return os.Lchown(path, int(owner.Uid), int(owner.Gid))
}
