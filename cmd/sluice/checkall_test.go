package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/callcmd"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

const sharedPolicy = `
tiers:
  pro: {windows: [{limit: 10, per: 1h}], concurrent: 2}
  company: {windows: [{limit: 15, per: 1h}], concurrent: none}
default_tier: pro
call_limits: {limit: 1000}
organizations: {acme: {tier: company}}
`

// A request counts for all keys that the command line names, or for none.
func TestCheckSeveralKeys(t *testing.T) {
	t.Parallel()
	addr := startNode(t, sharedPolicy)
	check := func(args ...string) (int, callcmd.AllJSON, string) {
		code, out, stderr := command(t, "", append([]string{"check", "--addr", addr, "-o", "json"}, args...)...)
		var d callcmd.AllJSON
		_ = json.Unmarshal([]byte(out), &d)
		return code, d, stderr
	}
	if code, d, stderr := check("--key", "a", "--organization", "acme", "--cost", "8"); code != 0 || !d.Allowed || len(d.Decisions) != 2 || d.Decisions[1].Remaining != 7 {
		t.Errorf("%d %+v %s", code, d, stderr)
	}
	if code, d, _ := check("--key", "b", "--organization", "acme", "--cost", "8"); code != cli.ExitDenied || d.Allowed || d.RetryAfterMS < 3_000_000 || d.Decisions[0].Remaining != 10 {
		t.Errorf("beyond the organization's limit: %d %+v", code, d)
	}
	if code, d, stderr := check("--key", "b", "--tier", "", "--key", "c", "--tier", "=60/1m"); code != 0 || d.Decisions[0].Limit != 10 || d.Decisions[1].Limit != 60 {
		t.Errorf("each with its tier: %d %+v %s", code, d, stderr)
	}
	_, out, _ := command(t, "", "check", "--addr", addr, "--key", "sk_live_b", "--organization", "acme", "--cost", "8")
	for _, want := range []string{"denied: rate limited\nretry after 59m", "key 1 ", "organization acme  denied: rate limited  7 of 15"} {
		if !strings.Contains(out, want) || strings.Contains(out, "sk_live") {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--key", "a", "--key", "b", "--tier", "pro"}, "--tier: got 1 for 2 keys: pass one --tier per key"},
		{[]string{"--key", "a", "--key", "b", "--limit", "5/1m"}, "--limit: works only with one key"},
		{[]string{"--key", "a", "--tier", "", "--key", "b", "--tier", "gold"}, "--tier of key 2: the node's policy has no such tier"},
		{[]string{"--key", "a", "--tier", "", "--key", "b", "--tier", "a b"}, "--tier of key 2: the node's policy has no such tier"},
		{[]string{"--key", "a", "--limit", "5000/1m", "--organization", "acme"}, "--limit of key 1: "},
		{[]string{"--key", "a", "--key", "a"}, "--key of key 2: is also that of key 1"},
		{[]string{"--key", "a", "--organization", "nobody"}, `--organization: no such organization: use a name from the policy`},
		{[]string{"--organization", "nobody"}, `--organization: no such organization: use a name from the policy`},
		{nil, "--key: is required"},
	} {
		if code, _, stderr := check(c.args...); code != cli.ExitFailed || !strings.Contains(stderr, c.want) {
			t.Errorf("%v: %d %s, want %s", c.args, code, stderr, c.want)
		}
	}
}
