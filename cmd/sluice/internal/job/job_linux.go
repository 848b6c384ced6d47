package job

import (
	"bytes"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// adoptOrphans makes this process the parent of descendants whose own parent ends, so that a job can find them. A job
// then takes each new child of this process for its own: the process must start no other.
func adoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// notifyOfOrphans sends a signal to c when an adopted process may have ended.
func notifyOfOrphans(c chan<- os.Signal) { signal.Notify(c, syscall.SIGCHLD) }

// start starts the command without waiting for it, and notes in j.earlier which processes were there before. The command gets
// SIGTERM if this process is killed. The error is that of exec.Cmd.Start. Only Start may call it.
func (j *Job) start() error {
	j.earlier = make(map[int]string)
	for _, p := range sessionProcesses() {
		j.earlier[p.id] = p.began
	}
	j.command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	return j.command.Start()
}

// signal sends s once to each process of the job, and continues those that are stopped, so that they can act on it. The command
// must have been started. signal ignores errors, and does not wait.
func (j *Job) signal(s syscall.Signal) {
	programs := j.programs()
	for _, s := range []syscall.Signal{s, syscall.SIGCONT} {
		_ = j.command.Process.Signal(s)
		for _, id := range programs {
			_ = syscall.Kill(id, s)
		}
	}
}

// reap removes the zombies of all children of this process except the command, also those of daemons. It does not block, and does
// nothing unless j.adopts is set. The command must have been started.
func (j *Job) reap() {
	if !j.adopts {
		return
	}
	for _, id := range processIDs() {
		if id != j.command.Process.Pid {
			_, _ = unix.Wait4(id, nil, unix.WNOHANG, nil)
		}
	}
}

// running reports whether a program of the job is left. The command must have been waited for. running reaps zombies itself, and
// does not block.
func (j *Job) running() bool {
	for range 2 { // one look misses the child of a program that forks and ends meanwhile
		if j.reap(); len(j.programs()) > 0 {
			return true
		}
	}
	return false
}

// programs returns the ids of the processes in this session that descend from the command, or with j.adopts from an orphan of the
// job. The command itself is not among them. It must have been started.
func (j *Job) programs() (ids []int) {
	children := make(map[int][]int)
	for _, p := range sessionProcesses() {
		if j.earlier[p.id] != p.began {
			children[p.parent] = append(children[p.parent], p.id)
		}
	}
	var visit func(parent int)
	visit = func(parent int) {
		below := children[parent]
		delete(children, parent)
		for _, id := range below {
			if id != j.command.Process.Pid {
				ids = append(ids, id)
			}
			visit(id)
		}
	}
	if j.adopts {
		visit(os.Getpid())
	} else {
		visit(j.command.Process.Pid)
	}
	return ids
}

// A processInfo is what /proc says about a process.
type processInfo struct {
	id, parent int
	began      string // tells the process from a later one with its id
}

// sessionProcesses returns all processes in the Unix session of this process, itself included, or nil if /proc cannot be used.
func sessionProcesses() (all []processInfo) {
	own, _ := unix.Getsid(0)
	for _, id := range processIDs() {
		if session, err := unix.Getsid(id); err != nil || session != own {
			continue
		}
		// Behind the name in parentheses the parent has the 2nd place, and the time of the start the 20th.
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", id))
		if f := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])); len(f) >= 20 {
			parent, _ := strconv.Atoi(f[1])
			all = append(all, processInfo{id: id, parent: parent, began: f[19]})
		}
	}
	return all
}

// processIDs returns the ids of all processes, or none if /proc is missing or shows another PID namespace.
func processIDs() (ids []int) {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil
	}
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if id, err := strconv.Atoi(e.Name()); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}
