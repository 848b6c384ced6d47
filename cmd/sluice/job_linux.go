package main

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// adoptOrphans makes this process the parent of descendants whose own parent ends. In a container without an init the
// programs that a signal ends would else stay as zombies.
func adoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// processes returns the ids of the job's live processes, and reaps those that it has adopted. Without /proc it
// finds none.
//
// The process group is not enough: at a terminal the job has none, and programs such as timeout start their own. So a
// process of this session also belongs to the job if its parent does, or if it has inherited the job's variable.
func (j *job) processes() (pids []int) {
	if !hasProc() {
		return nil
	}
	all := sessionProcesses()
	leader := j.command.Process.Pid
	members := make(map[int]bool)
	for before := -1; before != len(members); {
		before = len(members)
		for _, p := range all {
			isCommand := p.id == leader && p.parent == os.Getpid()
			if members[p.id] || j.seen[p.id] || isCommand || p.group == leader || members[p.parent] || p.has(j.variable) {
				members[p.id] = true
			}
		}
	}
	j.seen = members
	for _, p := range all {
		switch {
		case !members[p.id]:
		case !p.zombie:
			pids = append(pids, p.id)
		case p.id != leader:
			_, _ = unix.Wait4(p.id, nil, unix.WNOHANG, nil)
		}
	}
	return pids
}

// A processInfo is what /proc says about a process.
type processInfo struct {
	id, parent, group int
	zombie            bool
}

// has reports whether the process began with variable, NAME=value, in its environment.
func (p processInfo) has(variable string) bool {
	environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", p.id))
	return slices.Contains(strings.Split(string(environment), "\x00"), variable)
}

// hasProc reports whether /proc is there, and shows this process's PID namespace.
func hasProc() bool {
	self, _ := os.Readlink("/proc/self")
	return self == strconv.Itoa(os.Getpid())
}

// sessionProcesses returns the other processes of this one's session.
func sessionProcesses() (all []processInfo) {
	entries, _ := os.ReadDir("/proc")
	own, _ := unix.Getsid(0)
	for _, e := range entries {
		id, err := strconv.Atoi(e.Name())
		if err != nil || id == os.Getpid() {
			continue
		}
		if session, err := unix.Getsid(id); err != nil || session != own {
			continue
		}
		// Behind the name in parentheses come state, parent and group, and in the 18th place the number of threads.
		stat, _ := os.ReadFile("/proc/" + e.Name() + "/stat")
		if f := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])); len(f) >= 18 {
			parent, _ := strconv.Atoi(f[1])
			group, _ := strconv.Atoi(f[2])
			all = append(all, processInfo{id: id, parent: parent, group: group, zombie: f[0] == "Z" && f[17] == "1"})
		}
	}
	return all
}
