package job

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

const (
	KillDelay    = 10 * time.Second      // how long a job may take to end after SIGTERM; then it gets SIGKILL
	pollInterval = 50 * time.Millisecond // how often Wait looks for programs that the command has left behind
	noticeDelay  = time.Second           // after which Wait says that it waits for such programs
)

// A Job is a command with all programs that it starts, except daemons. If only the command counted, the programs of a
// shell script would work on while another run has their slot.
//
// A job stays in this process's group: what kills or stops the group, as timeout and Ctrl-Z do, must reach the job too.
type Job struct {
	command *exec.Cmd
	adopts  bool           // adoptOrphans was called
	earlier map[int]string // on Linux: when the processes began that were there before the job, such as the tee of >(tee log)
}

// Start starts command and returns its job, on which the caller must call Wait. After an error the job must not be used. Set
// ownsProcess only if this process starts no other command: on Linux it then adopts orphans for good, so that programs whose
// parent has ended stay in the job.
func Start(command *exec.Cmd, ownsProcess bool) (*Job, error) {
	if ownsProcess {
		adoptOrphans()
	}
	j := &Job{command: command, adopts: ownsProcess}
	return j, j.start()
}

// Wait blocks until all of the job has ended, and returns the error of the command's Wait. When ctx ends the job gets SIGTERM,
// and after grace SIGKILL. If programs outlast the command by noticeDelay, it says so on messages. Call it once.
func (j *Job) Wait(ctx context.Context, grace time.Duration, messages io.Writer) error {
	var (
		err                error
		kill, poll, notice <-chan time.Time
		killed             bool
	)
	stop, exited := ctx.Done(), make(chan error, 1)
	orphans := make(chan os.Signal, 1)
	notifyOfOrphans(orphans)
	defer signal.Stop(orphans)
	j.reap()
	go func() { exited <- j.command.Wait() }()
	for {
		select {
		case <-stop:
			j.signal(syscall.SIGTERM)
			stop, kill = nil, time.After(grace)
		case <-kill:
			j.signal(syscall.SIGKILL)
			killed = true
		case <-orphans:
			j.reap()
		case err = <-exited:
			poll, notice = time.After(0), time.After(noticeDelay)
		case <-notice:
			fmt.Fprintln(messages, "sluice: the command has exited, but its child processes are still running: keeping the lease until they exit")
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
