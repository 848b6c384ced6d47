package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
)

const (
	killDelay    = 10 * time.Second      // how long a job may take to end after SIGTERM; then it gets SIGKILL
	pollInterval = 50 * time.Millisecond // how often wait looks for programs that the command has left behind
	noticeDelay  = time.Second           // after which wait says that it waits for such programs
)

// A job is a command with all programs that it starts, except daemons. If only the command counted, the programs of a
// shell script would work on while another run has their slot.
type job struct {
	command  *exec.Cmd
	variable string       // NAME=value in the environment of the job
	ownGroup bool         // the command leads a process group
	seen     map[int]bool // on Linux: the ids of the job's processes at the last look
}

// startJob starts command with variable, NAME=value, added to this process's environment. No other job may have that value.
func startJob(command *exec.Cmd, variable string) (*job, error) {
	command.Env = append(os.Environ(), variable)
	j := &job{command: command, variable: variable, ownGroup: isolate(command)}
	return j, command.Start()
}

// wait blocks until all of the job has ended, and returns the error of the command's Wait. When ctx ends the job gets SIGTERM, and
// after grace SIGKILL.
func (j *job) wait(ctx context.Context, grace time.Duration, messages io.Writer) error {
	var (
		err                error
		kill, poll, notice <-chan time.Time
		killed             bool
	)
	stop, exited := ctx.Done(), make(chan error, 1)
	go func() { exited <- j.command.Wait() }()
	for {
		select {
		case <-stop:
			j.signal(syscall.SIGTERM)
			stop, kill = nil, time.After(grace)
		case <-kill:
			j.signal(syscall.SIGKILL)
			killed = true
		case err = <-exited:
			poll, notice = time.After(0), time.After(noticeDelay)
		case <-notice:
			fmt.Fprintln(messages, "sluice: the command has ended, but not all programs that it started: the lease stays until they have")
		case <-poll:
			if !j.running() {
				return err
			}
			if killed {
				j.signal(syscall.SIGKILL) // for a program that began just as the others were killed
			}
			poll = time.After(pollInterval)
		}
	}
}
