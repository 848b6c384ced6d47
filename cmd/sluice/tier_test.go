package main

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/callcmd"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// startNode starts a node with this policy, and returns its address.
func startNode(t *testing.T, file string) string {
	t.Helper()
	p, err := policy.Parse([]byte(file))
	if err != nil {
		t.Fatal(err)
	}
	n, err := server.Start(server.Config{GRPC: "127.0.0.1:0", Policy: p, MaxKeys: 1000, Log: slog.New(slog.NewTextHandler(io.Discard, nil))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
		defer cancel()
		if err := n.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
	return n.Addr()
}

func TestLimitsOnTheCommandLine(t *testing.T) {
	t.Parallel()
	addr := startNode(t, "tiers: {free: {windows: [{limit: 10}]}}\ncall_limits: {limit: 100}\n")
	check := func(args ...string) (int, callcmd.DecisionJSON, string) {
		code, out, stderr := command(t, "", append([]string{"check", "--addr", addr, "--key", "k", "--explain", "-o", "json"}, args...)...)
		var d callcmd.DecisionJSON
		_ = json.Unmarshal([]byte(out), &d)
		return code, d, stderr
	}
	if code, d, stderr := check("--limit", "5/1m"); code != 0 || d.Limit != 5 || d.Remaining != 4 {
		t.Errorf("%d %+v %s", code, d, stderr)
	}
	for _, args := range [][]string{{"--limit", "5/1m,100/1h"}, {"--limit", "=5/1m,100/1h"}, {"--limit", "5/60s", "--limit", "100/1h"}} {
		if code, d, stderr := check(args...); code != 0 || len(d.Windows) != 2 || d.Windows[1].PerMS != 3_600_000 {
			t.Errorf("%v: %d %+v %s", args, code, d, stderr)
		}
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--limit", "0/1m"}, "--limit: the limit of window 1 must be from 1 to 1000000000"},
		{[]string{"--limit", "5"}, "--limit: window 1 must be a limit and a period, as 60/1m"},
		{[]string{"--limit", "101/1m"}, "--limit: a limit is 101, and the policy's call_limits allow up to 100"},
		{[]string{"--limit", "5/1m", "--tier", "free"}, "--limit: can't be combined with --tier"},
	} {
		if code, _, stderr := check(c.args...); code != cli.ExitFailed || !strings.Contains(stderr, c.want) {
			t.Errorf("%v: %d %s, want %s", c.args, code, stderr, c.want)
		}
	}
}

func TestAcquireWithLimits(t *testing.T) {
	t.Parallel()
	addr := startNode(t, "tiers: {free: {windows: [{limit: 10}]}}\ncall_limits: {}\n")
	acquire := func(args ...string) (int, string) {
		code, _, stderr := command(t, "", append(append([]string{"acquire", "--addr", addr, "--key", "k"}, args...), "--", "true")...)
		return code, stderr
	}
	for _, args := range [][]string{{"--limit", "5/1m", "--runs", "1"}, {"--limit", "5/1m;1"}} {
		if code, stderr := acquire(args...); code != 0 {
			t.Errorf("%v: %d %s", args, code, stderr)
		}
	}
	if code, stderr := acquire("--limit", "5/1m"); code != cli.ExitDenied || !strings.Contains(stderr, "0 of 0 runs in use: the key's plan allows no runs") {
		t.Errorf("without runs: %d %s", code, stderr)
	}
	if code, stderr := acquire("--runs", "1"); code != cli.ExitFailed || !strings.Contains(stderr, "--runs: needs --limit") {
		t.Errorf("runs alone: %d %s", code, stderr)
	}
}
