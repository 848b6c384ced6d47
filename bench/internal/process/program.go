package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"
)

// A Program is a process of another program, running or ended.
type Program struct {
	Done <-chan struct{} // closed when it has ended

	cmd  *exec.Cmd
	exit error
}

// Launch starts a program, which is killed when this one ends. Its output is appended to the file log.
func Launch(line, env []string, log string) (*Program, error) { return LaunchIn("", line, env, log) }

// LaunchIn is Launch with the working directory dir.
func LaunchIn(dir string, line, env []string, log string) (*Program, error) {
	file, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.Env, cmd.Dir = file, file, env, dir
	cmd.SysProcAttr = Orphaned()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	done := make(chan struct{})
	p := &Program{Done: done, cmd: cmd}
	go func() {
		p.exit = cmd.Wait()
		close(done)
	}()
	return p, nil
}

// OnCore returns a command line that runs line on only one core, with the same process id.
func OnCore(core int, line ...string) []string {
	return append([]string{"taskset", "-c", strconv.Itoa(core)}, line...)
}

// PID is the process's id.
func (p *Program) PID() int { return p.cmd.Process.Pid }

// Ended reports whether the program has ended.
func (p *Program) Ended() bool {
	select {
	case <-p.Done:
		return true
	default:
		return false
	}
}

// Exit returns the error with which the program ended, nil if it succeeded. It must have ended.
func (p *Program) Exit() error { return p.exit }

// CPU returns the processor time that the program has used.
func (p *Program) CPU() time.Duration {
	if p.Ended() {
		return p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()
	}
	now, _ := CPU(p.PID()) // it may have ended since
	return now
}

// Signal sends it a signal. The error is os.ErrProcessDone if it has ended.
func (p *Program) Signal(s os.Signal) error {
	if err := p.cmd.Process.Signal(s); err != nil {
		return fmt.Errorf("%v: %w", s, err)
	}
	return nil
}

// KillGroup kills the program and the processes that it has started, such as nginx's workers. It
// waits only for the program itself.
func (p *Program) KillGroup() error {
	if err := syscall.Kill(-p.PID(), syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
		return err
	}
	<-p.Done
	return nil
}
