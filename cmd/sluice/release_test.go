package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/callcmd"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

// remaining returns how many units a key has left.
func remaining(t *testing.T, addr, key string) uint32 {
	t.Helper()
	_, out, stderr := command(t, "", "check", "--addr", addr, "--key", key, "--cost", "0", "-o", "json")
	var d callcmd.DecisionJSON
	if err := json.Unmarshal([]byte(out), &d); err != nil {
		t.Fatalf("%v: %s %s", err, out, stderr)
	}
	return d.Remaining
}

// A lease that acquire leaves is released by its id, with what the work has really cost.
func TestReserveAndRelease(t *testing.T) {
	addr := startNode(t, sharedPolicy)
	code, id, stderr := command(t, "", "acquire", "--addr", addr, "--key", "k", "--reserve", "8")
	if code != 0 || len(id) < 20 || remaining(t, addr, "k") != 2 {
		t.Fatalf("%d %q %s", code, id, stderr)
	}
	code, _, stderr = command(t, "", "acquire", "--addr", addr, "--key", "k", "--reserve", "3")
	if code != cli.ExitDenied || !strings.Contains(stderr, "2 of 10 units left\nretry after 59m") {
		t.Errorf("more than is left: %d %s", code, stderr)
	}
	code, _, stderr = command(t, "", "acquire", "--addr", addr, "--key", "k", "--reserve", "0")
	if code != cli.ExitFailed || !strings.Contains(stderr, "--reserve: is 0") {
		t.Errorf("nothing to reserve: %d %s", code, stderr)
	}
	release := func(want string, args ...string) {
		t.Helper()
		code, out, stderr := command(t, "", append([]string{"release", "--addr", addr}, args...)...)
		if !strings.Contains(out+stderr, want) || (code != 0) != strings.HasPrefix(stderr, "sluice:") {
			t.Errorf("%v: %d %s%s, want %s", args, code, out, stderr, want)
		}
	}
	id = strings.TrimSpace(id)
	release("released: 5 units stay counted\n", "--lease-id", id, "--cost", "5")
	release("already settled, so the first reported cost stays counted\n", "--lease-id", id, "--cost", "5")
	release("the reported cost is ignored", "--lease-id", id, "--cost", "7")
	release("the lease had already ended\n", "--lease-id", id)
	if left := remaining(t, addr, "k"); left != 5 {
		t.Errorf("%d units are left of 10, and 5 are used", left)
	}
	_, id, _ = command(t, "", "acquire", "--addr", addr, "--key", "k", "--request-cost", "1")
	t.Setenv(cli.LeaseVariable, strings.TrimSpace(id)) // as a command has it that acquire runs
	release("released\n")
	release("the reported cost is ignored and the reserved units stay counted", "--cost", "0")
	release("--lease-id: this cluster didn't issue that lease", "--lease-id", "x")
	t.Setenv(cli.LeaseVariable, "")
	release("--lease-id: is missing: pass the ID that sluice acquire printed")
}

// The key has a free slot, so only the name can keep the second command from running.
func TestACommandNeverRunsUnderAnotherRunsLease(t *testing.T) {
	t.Parallel()
	addr := startNode(t, sharedPolicy)
	for key, flags := range map[string][]string{"run": nil, "reservation": {"--reserve", "2"}} {
		acquire := func(args ...string) (int, string, string) {
			return command(t, "", slices.Concat([]string{"acquire", "--addr", addr, "--key", key, "--run", "nightly", "--ttl", "10m"}, flags, args)...)
		}
		code, id, stderr := acquire()
		if code != 0 || stderr != "" {
			t.Fatalf("%s: %d %s", key, code, stderr)
		}
		if code, out, stderr := acquire("echo", "ran"); code != cli.ExitFailed || out != "" || !strings.Contains(stderr, "already in progress") {
			t.Errorf("%s: the second command: %d %q %s", key, code, out, stderr)
		}

		var again callcmd.GrantJSON
		code, out, stderr := acquire("-o", "json")
		if err := json.Unmarshal([]byte(out), &again); err != nil || code != 0 || !again.Joined || again.LeaseID+"\n" != id {
			t.Errorf("%s: without a command, got %d %s, want the first lease %s", key, code, out, id)
		}
		if !strings.Contains(stderr, "already in progress") {
			t.Errorf("%s: without a command, the warning is %q", key, stderr)
		}

		command(t, "", "release", "--addr", addr, "--lease-id", again.LeaseID)
		if code, out, stderr := acquire("echo", "ran"); code != 0 || out != "ran\n" {
			t.Errorf("%s: after the first run has ended: %d %q %s", key, code, out, stderr)
		}
	}
}

// An error about a field of the request names the flag that has set it.
func TestErrorsAboutLeasesNameTheirFlags(t *testing.T) {
	t.Parallel()
	addr := startNode(t, sharedPolicy)
	for flag, value := range map[string]string{
		"--ttl": "11m", "--request-cost": "1000000001", "--reserve": "1000000001", "--run": strings.Repeat("r", 300), "--task": strings.Repeat("t", 300),
	} {
		code, _, stderr := command(t, "", "acquire", "--addr", addr, "--key", "k", flag, value)
		if code != cli.ExitFailed || !strings.HasPrefix(stderr, "sluice: "+flag+": ") {
			t.Errorf("%s: %d %s", flag, code, stderr)
		}
	}
	if _, _, stderr := command(t, "", "acquire", "--addr", addr, "--key", "k", "--reserve", "1", "--tier", "none"); !strings.HasPrefix(stderr, "sluice: --tier: ") {
		t.Errorf("--tier of a reservation: %s", stderr)
	}
}
