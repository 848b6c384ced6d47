//go:build !unix

package main

import (
	"os/exec"
	"syscall"
)

// Without process groups a job is its command alone.

func isolate(*exec.Cmd) bool { return false }

func (j *job) signal(s syscall.Signal) { _ = j.command.Process.Signal(s) }

func (j *job) running() bool { return false }
