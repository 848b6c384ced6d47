package fleet

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// isolated returns the attributes of a process with a network and mounts of its own. Without root it gets a user namespace too.
// It is in a process group of its own, so that only its parent gets the terminal's signals.
func isolated() (*syscall.SysProcAttr, error) {
	a := &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS, Pdeathsig: syscall.SIGTERM, Setpgid: true}
	if uid, gid := os.Geteuid(), os.Getegid(); uid != 0 {
		a.Cloneflags |= unix.CLONE_NEWUSER
		a.UidMappings = []syscall.SysProcIDMap{{HostID: uid, Size: 1}}
		a.GidMappings = []syscall.SysProcIDMap{{HostID: gid, Size: 1}}
	}
	return a, nil
}

// mountOwnFiles gives an isolated process a /run of its own, in which ip keeps the names of namespaces, and an /etc/resolv.conf
// with the text resolvConf. It changes nothing, and returns an error, in a process that shares the mounts of its parent.
func mountOwnFiles(resolvConf string) error {
	ours, err := os.Readlink("/proc/self/ns/mnt")
	if parents, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", os.Getppid())); err != nil || ours == parents {
		return errors.Join(errors.New("this process has no mounts of its own"), err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("keeping mounts private: %w", err)
	}
	conf, err := filepath.EvalSymlinks("/etc/resolv.conf")
	if err != nil {
		return err
	}
	if err := unix.Mount("tmpfs", "/run", "tmpfs", 0, "mode=755"); err != nil {
		return fmt.Errorf("/run: %w", err)
	}
	const own = "/run/resolv.conf"
	if err := os.WriteFile(own, []byte(resolvConf), 0o644); err != nil {
		return err
	}
	if strings.HasPrefix(conf, "/run/") { // the new /run hides it
		if err := errors.Join(os.MkdirAll(filepath.Dir(conf), 0o755), os.WriteFile(conf, nil, 0o644)); err != nil {
			return err
		}
	}
	if err := unix.Mount(own, conf, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("%s: %w", conf, err)
	}
	return nil
}
