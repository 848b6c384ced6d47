//go:build unix

package main

import (
	"os/exec"
	"syscall"
)

// isolate makes command start a process group, and returns true, unless this process has a terminal. A terminal serves
// one group at a time: in another one the command could not read it, and Ctrl-Z would stop only a part of a pipeline.
func isolate(command *exec.Cmd) bool {
	if terminal, err := syscall.Open("/dev/tty", syscall.O_RDONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0); err == nil {
		_ = syscall.Close(terminal)
		return false
	}
	if !hasProc() {
		adoptOrphans() // nothing else tells the zombies of the group from its live programs
	}
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return true
}

// signal sends s once to each process of the job, and continues those that are stopped, so that they can act on it.
func (j *job) signal(s syscall.Signal) {
	adoptOrphans()
	leader := j.command.Process.Pid
	pids := j.processes()
	for _, s := range []syscall.Signal{s, syscall.SIGCONT} {
		if j.ownGroup {
			_ = syscall.Kill(-leader, s)
		} else {
			_ = j.command.Process.Signal(s)
		}
		for _, pid := range pids {
			if group, err := syscall.Getpgid(pid); err == nil && pid != leader && (!j.ownGroup || group != leader) {
				_ = syscall.Kill(pid, s)
			}
		}
	}
}

// running reports whether a program of the job is left. The command must have been waited for.
func (j *job) running() bool {
	if hasProc() {
		// One look misses the child of a program that forks and ends meanwhile.
		for range 2 {
			if len(j.processes()) > 0 {
				return true
			}
		}
		return false
	}
	group := -j.command.Process.Pid
	for {
		if zombie, _ := syscall.Wait4(group, nil, syscall.WNOHANG, nil); zombie <= 0 {
			return j.ownGroup && syscall.Kill(group, 0) == nil
		}
	}
}
