//go:build !linux

package main

import (
	"os"
	"syscall"
)

// Without Linux's /proc a job is its command alone.

func adoptOrphans() {}

func notifyOfOrphans(chan<- os.Signal) {}

func (j *job) start() error { return j.command.Start() }

func (j *job) signal(s syscall.Signal) { _ = j.command.Process.Signal(s) }

func (j *job) reap() {}

func (j *job) running() bool { return false }
