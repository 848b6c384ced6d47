package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

const upgradePolicy = `
tiers:
  ten: {windows: [{limit: 10, per: 1h}], concurrent: 1, meters: {tokens: [{limit: 100, per: 1h}]}}
default_tier: ten
`

// A step is a command line, with its exit code and a regular expression that its output must match.
type step struct {
	args string
	code int
	want string
}

// The steps before and after the upgrade. A group named lease sets $lease for later steps.
var (
	beforeUpgrade = []step{
		{"check --addr $grpc --key customer --cost 3 -o json", 0, `"remaining": ?7\b`},
		{"acquire --addr $grpc --key customer --run first --ttl 10m --request-cost 1 --meter tokens=60 -o json", 0, `"lease_id": ?"(?P<lease>[^"]+)"`},
	}
	afterUpgrade = []step{
		{"status --admin $admin", 0, `^healthy`},
		{"check --addr $grpc --key customer -o json", 0, `"remaining": ?5\b`},
		{"check --addr $grpc --key customer --cost 6 -o json", 1, `rate_limited`},
		{"acquire --addr $grpc --key customer --run second -o json", 1, `concurrency_limited`},
		{"leases --admin $admin -o json", 0, `"first"`},
		{"release --addr $grpc --lease-id $lease --meter tokens=10 -o json", 0, `"meters_settled": ?true`},
		{"check --addr $grpc --key customer --meter tokens=1 -o json", 0, `"remaining": ?89\b`},
		{"acquire --addr $grpc --key customer --run second -o json", 0, `"granted": ?true`},
		{"top --admin $admin -o json", 0, `"tier": ?"ten"`},
		{"inspect --admin $admin --key customer -o json", 0, `"used": ?6\b`},
		{"inspect --admin $admin --organization nobody", 2, `--organization: `},
		{"check --addr $grpc --key customer --organization nobody", 2, `--organization: `},
		{"reset --admin $admin --key customer -o json", 0, `"found": ?true`},
		{"check --addr $grpc --key customer -o json", 0, `"remaining": ?9\b`},
	}
)

// upgradeBreaks has a released node write a data directory, and starts today's node on that directory.
// The released command line, which is built on the released Go client, calls both nodes. The result
// has a line for each step that fails.
func upgradeBreaks(ctx context.Context, released, today *tree) (breaks []string, err error) {
	scratch, err := os.MkdirTemp("", "upgrade")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	var binaries [2]string
	for i, t := range []*tree{released, today} {
		if binaries[i], err = t.binary(); err != nil {
			return nil, err
		}
	}
	if err := os.WriteFile(filepath.Join(scratch, "secret"), []byte("the secret of the compatibility check"), 0o600); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	vars := make(map[string]string)
	for i, steps := range [][]step{beforeUpgrade, afterUpgrade} {
		n, stop, err := startNode(ctx, binaries[i], scratch, upgradePolicy, "--name", "a", "--data-dir", "counts", "--key-file", "secret")
		if err != nil {
			return nil, err
		}
		vars["grpc"], vars["admin"] = n.GRPC, n.Admin
		for _, s := range steps {
			if err := s.run(ctx, binaries[0], vars); err != nil {
				breaks = append(breaks, err.Error())
			}
		}
		stop()
	}
	return breaks, nil
}

func (s step) run(ctx context.Context, binary string, vars map[string]string) error {
	args := strings.Fields(os.Expand(s.args, func(name string) string { return vars[name] }))
	cmd := exec.CommandContext(ctx, binary, append(args, "--timeout", "1m")...) // this checks results, not speed
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		return err
	}
	want := regexp.MustCompile(s.want)
	match := want.FindSubmatch(out)
	if code := cmd.ProcessState.ExitCode(); code != s.code || match == nil {
		return fmt.Errorf("released command sluice %s: exit code %d and output %q, want %d and %s", s.args, code, out, s.code, s.want)
	}
	if i := want.SubexpIndex("lease"); i > 0 {
		vars["lease"] = string(match[i])
	}
	return nil
}
