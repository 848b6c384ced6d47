//go:build unix && !linux

package main

// Without Linux's /proc a job is its process group, or at a terminal its command alone.

func adoptOrphans() {}

func (j *job) processes() (pids []int, ok bool) { return nil, false }
