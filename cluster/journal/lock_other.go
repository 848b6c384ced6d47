//go:build !darwin && !dragonfly && !freebsd && !linux && !netbsd && !openbsd

package journal

import "os"

// lockFile does nothing on this system: two processes must not be given the same directory.
func lockFile(*os.File) error { return nil }

func copyOwner(string, os.FileInfo) error { return nil }
