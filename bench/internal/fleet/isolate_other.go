//go:build !linux

package fleet

import (
	"errors"
	"syscall"
)

var errNotLinux = errors.New("there are network namespaces on Linux only")

func isolated() (*syscall.SysProcAttr, error) { return nil, errNotLinux }
func mountOwnFiles(string) error              { return errNotLinux }
