//go:build unix && !linux

package main

// Without Linux's /proc a job is its process group, or at a terminal its command alone.

func adoptOrphans() {}

func hasProc() bool { return false }

func (j *job) processes() []int { return nil }
