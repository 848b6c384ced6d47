package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// worker is a program of a job. It prints its process id, and works until it is ended.
const worker = `sh -c 'echo "worker $$"; exec sleep 600'`

// lineAfter returns what follows prefix in the next line that has it.
func lineAfter(t *testing.T, lines *bufio.Scanner, prefix string) string {
	t.Helper()
	for lines.Scan() {
		if _, rest, ok := strings.Cut(lines.Text(), prefix); ok {
			return strings.TrimSpace(rest)
		}
	}
	t.Fatalf("no line has %q: %v", prefix, lines.Err())
	return ""
}

// awaitWorker waits for the line of a worker, and returns a function that reports whether the worker still runs.
func awaitWorker(t *testing.T, lines *bufio.Scanner) (p *os.Process, runs func() bool) {
	t.Helper()
	pid, err := strconv.Atoi(lineAfter(t, lines, "worker "))
	if err != nil {
		t.Fatal(err)
	}
	p, _ = os.FindProcess(pid)
	t.Cleanup(func() { p.Kill() })
	return p, func() bool {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		return err == nil && !strings.Contains(string(stat), ") Z ")
	}
}

// startInSession starts cmd in a new session, with or without a terminal. It returns the lines of the output, and the
// terminal's keyboard.
func startInSession(t *testing.T, cmd *exec.Cmd, terminal bool) (*bufio.Scanner, io.Writer) {
	t.Helper()
	var ours, theirs *os.File
	var err error
	if terminal {
		ours, theirs, err = openTerminal()
		cmd.Stdin = theirs
	} else {
		ours, theirs, err = os.Pipe()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer theirs.Close()
	t.Cleanup(func() { ours.Close() })
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = theirs, theirs, &syscall.SysProcAttr{Setsid: true, Setctty: terminal}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ours.SetReadDeadline(time.Now().Add(time.Minute))
	return bufio.NewScanner(ours), ours
}

func openTerminal() (ours, theirs *os.File, err error) {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	n, _ := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	theirs, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	return os.NewFile(uintptr(fd), "terminal"), theirs, err
}

func TestSignalsEndAllOfAJob(t *testing.T) {
	d := startDemo(t)
	for _, terminal := range []bool{false, true} {
		for s, script := range map[syscall.Signal]string{
			syscall.SIGTERM: worker + "; echo done",
			syscall.SIGINT:  "(" + worker + " &); sleep 600",
			syscall.SIGHUP:  "timeout 600 " + worker + "; echo done",
			syscall.SIGQUIT: "env -i " + worker + "; echo done",
		} {
			// The shell ignores the hangup at the end of the session, which would end the worker too.
			cmd := process(t, "acquire", "--addr", d.node, "--timeout", "20s", "--key", "sk_live_demo_pro", "--", "sh", "-c", "trap '' HUP; "+script)
			lines, _ := startInSession(t, cmd, terminal)
			_, runs := awaitWorker(t, lines)
			signalTo(t, cmd, s)
			cmd.Wait()
			if code := cmd.ProcessState.ExitCode(); code != 128+15 || runs() {
				t.Errorf("%v, terminal %v: exit code %d, the worker runs: %v", s, terminal, code, runs())
			}
		}
	}
}

// The slot stays for a program in the background, but neither for its zombie nor for a daemon.
func TestTheSlotStaysForProgramsInTheBackground(t *testing.T) {
	adoptOrphans() // and reap none, as the first process of some containers
	addr := startNode(t, "tiers: {free: {windows: [{limit: 10}]}}\ncall_limits: {}\n")
	for _, terminal := range []bool{false, true} {
		acquire := []string{"acquire", "--addr", addr, "--timeout", "20s", "--key", "k", "--limit", "60/1m", "--runs", "1", "--", "sh", "-c"}
		daemon := process(t, append(acquire, "setsid "+worker+" &")...)
		lines, _ := startInSession(t, daemon, false)
		_, runs := awaitWorker(t, lines)
		if err := daemon.Wait(); err != nil || !runs() {
			t.Errorf("%v, the daemon runs: %v", err, runs())
		}

		cmd := process(t, append(acquire, worker+" & exit 7")...)
		lines, _ = startInSession(t, cmd, terminal)
		p, _ := awaitWorker(t, lines)
		lineAfter(t, lines, "the lease stays")
		if code, _, stderr := command(t, "", append(acquire, "exit 0")...); code != exitDenied {
			t.Errorf("terminal %v: a second run ended with %d: %s", terminal, code, stderr)
		}
		p.Kill()
		if cmd.Wait(); cmd.ProcessState.ExitCode() != 7 {
			t.Errorf("terminal %v: %v", terminal, cmd.ProcessState)
		}
	}
}

func TestALostLeaseEndsAllOfAJob(t *testing.T) {
	d := startDemo(t)
	cmd := process(t, "acquire", "--addr", d.node, "--timeout", "20s", "--key", "sk_live_demo_pro", "--ttl", "3s", "--kill-on-loss", "--",
		"sh", "-c", `echo "lease $SLUICE_LEASE_ID"; `+worker+"; echo done")
	lines, _ := startInSession(t, cmd, false)
	lease := lineAfter(t, lines, "lease ")
	_, runs := awaitWorker(t, lines)
	if code, _, stderr := command(t, "", "release", "--addr", d.node, "--timeout", "20s", "--lease-id", lease); code != 0 {
		t.Fatal(stderr)
	}
	if cmd.Wait(); cmd.ProcessState.ExitCode() != 128+15 || runs() {
		t.Errorf("%v, the worker runs: %v", cmd.ProcessState, runs())
	}
}

func TestAProgramThatIgnoresTheSignalIsKilled(t *testing.T) {
	cmd := exec.Command("sh", "-c", "(trap '' TERM; "+worker+"); echo done")
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	cmd.Stdout = w
	j, err := startJob(cmd, leaseVariable+"="+t.TempDir())
	w.Close()
	if err != nil {
		t.Fatal(err)
	}
	_, runs := awaitWorker(t, bufio.NewScanner(r))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := j.wait(ctx, 100*time.Millisecond, io.Discard); err == nil || runs() {
		t.Errorf("%v, the worker runs: %v", err, runs())
	}
}

// In a shell with job control a job reads the terminal, also beside the rest of a pipeline, and follows Ctrl-Z and Ctrl-C.
func TestAJobAtATerminal(t *testing.T) {
	d := startDemo(t)
	script := filepath.Join(t.TempDir(), "session.sh")
	if err := os.WriteFile(script, []byte(`set -m
"$@" sh -c 'read a; echo "$a"' | sh -c 'read a; read b </dev/tty; echo "piped $a $b"'
"$@" sh -c 'echo "reads now"; read a; echo "read $a"'
echo "stopped $?"
fg
"$@" sh -c "$WORKER & wait"
`), 0o600); err != nil {
		t.Fatal(err)
	}
	sluice := process(t, "acquire", "--addr", d.node, "--timeout", "20s", "--key", "sk_live_demo_pro", "--")
	shell := exec.CommandContext(t.Context(), "sh", append([]string{script}, sluice.Args...)...)
	shell.Env = append(sluice.Env, "WORKER="+strings.Replace(worker, "echo", `trap "" HUP; echo`, 1))
	lines, keyboard := startInSession(t, shell, true)
	io.WriteString(keyboard, "one\ntwo\n")
	if got := lineAfter(t, lines, "piped "); got != "one two" {
		t.Errorf("the pipeline read %q", got)
	}
	lineAfter(t, lines, "reads now")
	io.WriteString(keyboard, "\x1a")
	if got := lineAfter(t, lines, "stopped "); got != strconv.Itoa(128+int(syscall.SIGTSTP)) {
		t.Errorf("after Ctrl-Z the status is %s", got)
	}
	io.WriteString(keyboard, "three\n")
	lineAfter(t, lines, "read three")
	_, runs := awaitWorker(t, lines)
	io.WriteString(keyboard, "\x03")
	if shell.Wait(); runs() {
		t.Error("the worker runs after Ctrl-C")
	}
}
