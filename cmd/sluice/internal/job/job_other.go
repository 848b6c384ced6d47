//go:build !linux

package job

import (
	"os"
	"syscall"
)

// Without Linux's /proc a job is its command alone.

func adoptOrphans() {}

func notifyOfOrphans(chan<- os.Signal) {}

func (j *Job) start() error { return j.command.Start() }

func (j *Job) signal(s syscall.Signal) { _ = j.command.Process.Signal(s) }

func (j *Job) reap() {}

func (j *Job) running() bool { return false }
