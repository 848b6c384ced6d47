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

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/cmd/sluice/internal/job"
	"github.com/overten/sluice/internal/testkit/testwait"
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

// remainingLines returns the lines that are left, once all processes have closed their output.
func remainingLines(lines *bufio.Scanner) (all []string) {
	for lines.Scan() {
		all = append(all, lines.Text())
	}
	return all
}

// awaitState waits until a process is in a state, as /proc names it. One that is gone counts as a zombie, Z.
func awaitState(t *testing.T, p *os.Process, state string) {
	t.Helper()
	testwait.Until(t, fmt.Sprintf("process %d is in state %s", p.Pid, state), func() bool {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid))
		return err != nil && state == "Z" || strings.Contains(string(stat), ") "+state+" ")
	})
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
	ours.SetReadDeadline(time.Now().Add(testwait.Deadline))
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
	t.Parallel()
	d := startDemo(t)
	for _, terminal := range []bool{false, true} {
		for s, script := range map[syscall.Signal]string{
			syscall.SIGTERM: worker + "; echo done",
			syscall.SIGINT:  "(env -i " + worker + " &); sleep 600",
			syscall.SIGHUP:  "timeout 600 " + worker + "; echo done",
			syscall.SIGQUIT: "env -i " + worker + "; echo done",
		} {
			// The shell ignores the hangup at the end of the session, which would end the worker too.
			cmd := process(t, "acquire", "--addr", d.node, "--timeout", clitest.Patience, "--key", "sk_live_demo_pro", "--", "sh", "-c", "trap '' HUP; "+script)
			lines, _ := startInSession(t, cmd, terminal)
			_, runs := awaitWorker(t, lines)
			signalTo(t, cmd, s)
			cmd.Wait()
			want := "exit status 143"
			if s == syscall.SIGINT {
				want = "signal: interrupt"
			}
			if cmd.ProcessState.String() != want || runs() {
				t.Errorf("%v, terminal %v: %v, the worker runs: %v", s, terminal, cmd.ProcessState, runs())
			}
		}
	}
}

// The slot stays for a program in the background, but neither for its zombie nor for a daemon.
func TestTheSlotStaysForProgramsInTheBackground(t *testing.T) {
	t.Parallel()
	addr := startNode(t, "tiers: {free: {windows: [{limit: 10}]}}\ncall_limits: {}\n")
	for _, terminal := range []bool{false, true} {
		acquire := []string{"acquire", "--addr", addr, "--timeout", clitest.Patience, "--key", "k", "--limit", "60/1m", "--runs", "1", "--", "sh", "-c"}
		daemon := process(t, append(acquire, "setsid "+worker+" &")...)
		lines, _ := startInSession(t, daemon, false)
		_, runs := awaitWorker(t, lines)
		if err := daemon.Wait(); err != nil || !runs() {
			t.Errorf("%v, the daemon runs: %v", err, runs())
		}

		cmd := process(t, append(acquire, "env -i "+worker+" & exit 7")...)
		lines, _ = startInSession(t, cmd, terminal)
		p, _ := awaitWorker(t, lines)
		lineAfter(t, lines, "keeping the lease")
		if code, _, stderr := command(t, "", append(acquire, "exit 0")...); code != cli.ExitDenied {
			t.Errorf("terminal %v: a second run ended with %d: %s", terminal, code, stderr)
		}
		p.Kill()
		if cmd.Wait(); cmd.ProcessState.ExitCode() != 7 {
			t.Errorf("terminal %v: %v", terminal, cmd.ProcessState)
		}
	}
}

func TestALostLeaseEndsAllOfAJob(t *testing.T) {
	t.Parallel()
	d := startDemo(t)
	cmd := process(t, "acquire", "--addr", d.node, "--timeout", clitest.Patience, "--key", "sk_live_demo_pro", "--ttl", "3s", "--kill-on-loss", "--",
		"sh", "-c", `echo "lease $SLUICE_LEASE_ID"; `+worker+"; echo done")
	lines, _ := startInSession(t, cmd, false)
	lease := lineAfter(t, lines, "lease ")
	_, runs := awaitWorker(t, lines)
	if code, _, stderr := command(t, "", "release", "--addr", d.node, "--lease-id", lease); code != 0 {
		t.Fatal(stderr)
	}
	if got := remainingLines(lines); len(got) != 1 || !strings.HasPrefix(got[0], "sluice: the lease is lost") {
		t.Errorf("the loss is not reported once: %q", got)
	}
	if cmd.Wait(); cmd.ProcessState.ExitCode() != 128+15 || runs() {
		t.Errorf("%v, the worker runs: %v", cmd.ProcessState, runs())
	}
}

func TestAProgramThatIgnoresTheSignalIsKilled(t *testing.T) {
	// This test runs alone, because its job reaps all children of this process.
	cmd := exec.Command("sh", "-c", "(trap '' TERM; "+worker+"); echo done")
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	cmd.Stdout = w
	defer unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)
	j, err := job.Start(cmd, true)
	w.Close()
	if err != nil {
		t.Fatal(err)
	}
	_, runs := awaitWorker(t, bufio.NewScanner(r))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := j.Wait(ctx, 100*time.Millisecond, io.Discard); err == nil || runs() {
		t.Errorf("%v, the worker runs: %v", err, runs())
	}
}

// In a shell with job control a job reads the terminal, also beside the rest of a pipeline, and follows Ctrl-Z and Ctrl-C.
func TestAJobAtATerminal(t *testing.T) {
	t.Parallel()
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
	sluice := process(t, "acquire", "--addr", d.node, "--timeout", clitest.Patience, "--key", "sk_live_demo_pro", "--")
	shell := exec.CommandContext(t.Context(), "sh", append([]string{script}, sluice.Args...)...)
	shell.Env = sluice.Env
	shell.Env = append(shell.Env, "WORKER="+strings.Replace(worker, "echo", `trap "" HUP; echo`, 1))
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

// What cannot be passed on, as timeout -s KILL sends it, reaches the job by itself.
func TestAJobStopsAndDiesWithAcquire(t *testing.T) {
	t.Parallel()
	d := startDemo(t)
	acquire := []string{"acquire", "--addr", d.node, "--timeout", clitest.Patience, "--key", "sk_live_demo_pro", "--", "sh", "-c"}
	cmd := process(t, append(acquire, worker+"; echo done")...)
	lines, _ := startInSession(t, cmd, false)
	p, _ := awaitWorker(t, lines)
	syscall.Kill(-cmd.Process.Pid, syscall.SIGSTOP)
	awaitState(t, p, "T")
	syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	awaitState(t, p, "Z")
	cmd.Wait()

	alone := process(t, append(acquire, "exec "+worker)...)
	lines, _ = startInSession(t, alone, false)
	p, _ = awaitWorker(t, lines)
	alone.Process.Kill()
	awaitState(t, p, "Z")
	alone.Wait()
}

// A child from before the job, such as the tee of >(tee log), is no part of it. Orphans of the job leave no zombies.
func TestEarlierChildrenAndOrphans(t *testing.T) {
	t.Parallel()
	d := startDemo(t)
	sluice := process(t, "acquire", "--addr", d.node, "--timeout", clitest.Patience, "--key", "sk_live_demo_pro", "--",
		"sh", "-c", `(setsid sh -c 'echo "orphan $$"' &); exec sleep 600`)
	cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-c", `sleep 600 & echo "worker $!"; exec "$@"`, "sh"}, sluice.Args...)...)
	cmd.Env = sluice.Env
	lines, _ := startInSession(t, cmd, false)
	_, runs := awaitWorker(t, lines)
	orphan := lineAfter(t, lines, "orphan ")
	testwait.Until(t, "the orphan is reaped", func() bool { _, err := os.Stat("/proc/" + orphan); return err != nil })
	signalTo(t, cmd, syscall.SIGTERM)
	if cmd.Wait(); cmd.ProcessState.ExitCode() != 128+15 || !runs() {
		t.Errorf("%v, the earlier child runs: %v", cmd.ProcessState, runs())
	}
}

// Bash goes on with a loop after Ctrl-C unless the program dies by the signal.
func TestCtrlCEndsALoop(t *testing.T) {
	t.Parallel()
	addr := startNode(t, "tiers: {free: {windows: [{limit: 10}], concurrent: 1}}\n")
	acquire := []string{"acquire", "--addr", addr, "--timeout", clitest.Patience, "--key", "k", "--", "sh", "-c"}
	for _, job := range []string{"exec " + worker, "trap '' INT; exec " + worker} {
		sluice := process(t, append(acquire, job)...)
		shell := exec.CommandContext(t.Context(), "bash", append([]string{"-c", `for i in 1; do "$@"; echo "went on"; done`, "bash"}, sluice.Args...)...)
		shell.Env = sluice.Env
		lines, keyboard := startInSession(t, shell, true)
		awaitWorker(t, lines)
		io.WriteString(keyboard, "\x03")
		if out := remainingLines(lines); shell.Wait() == nil || shell.ProcessState.String() != "signal: interrupt" {
			t.Errorf("%s: %v, %q", job, shell.ProcessState, out)
		}
		if code, _, stderr := command(t, "", append(acquire, "exit 0")...); code != 0 {
			t.Errorf("%s: the slot is not free: %s", job, stderr)
		}
	}
}
