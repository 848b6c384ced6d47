package admincmd

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// busy is a key with history and leases, as its holder tells it.
func busy() *clitest.Cluster {
	const now = limiter.Instant(1000 * time.Second)
	before := func(d time.Duration) limiter.Instant { return now.Add(-d) }
	return &clitest.Cluster{Found: true, Key: peer.KeyStatus{
		Node: "node-b", Partition: 417, Generation: "5.node-b.2", Copies: []string{"node-c"}, Permitted: true, Exactness: limiter.Exact, Found: true,
		State: limiter.KeyState{
			History: []limiter.Entry{
				{At: before(70 * time.Second), Units: 3},
				{At: before(58 * time.Second), Units: 1},
				{At: before(31 * time.Second), Units: 8},
				{At: before(29 * time.Second), Units: 20},
				{At: before(12 * time.Second), Units: 5},
				{At: before(300 * time.Millisecond), Units: 2},
			},
			Horizon: 2 * time.Minute, Tombstones: 1,
			Leases: []limiter.Lease{
				{RunID: "run_8", TaskID: "task \x1b[2J", RequestID: "req-9", Tier: "pro", Acquired: before(90 * time.Second), Expiry: before(-12*time.Second - 345*time.Millisecond)},
				{RunID: "run_9", RequestID: "req-10", Tier: "pro", Acquired: before(1200 * time.Millisecond), Expiry: before(-28 * time.Second)},
				{RunID: "tokens", Tier: "pro", Acquired: before(200 * time.Millisecond), Expiry: before(-30 * time.Second), NoSlot: true, Taken: limiter.Taken{Units: 2}},
			},
		},
		Age: now.Sub,
	}}
}

func TestInspectKey(t *testing.T) {
	addr := busy().Serve(t)
	code, out, stderr := command(t, "", "inspect", "--admin", addr, "--key", clitest.Key, "--tier", "pro")
	if code != 0 || stderr != "" {
		t.Errorf("exit code %d, %s", code, stderr)
	}
	golden(t, "inspect_busy.txt", out)
	if strings.Contains(out, "\x1b") {
		t.Error("a task_id reached the terminal as it is")
	}
	code, out, _ = command(t, "", "inspect", "--admin", addr, "--key", clitest.Key, "--tier", "pro", "-o", "json")
	if code != 0 || !json.Valid([]byte(out)) {
		t.Errorf("exit code %d", code)
	}
	golden(t, "inspect_busy.json", out)
	if strings.Contains(out, clitest.Key) {
		t.Error("the answer has the key")
	}
}

// The cluster knows nothing of the key, and the holder may not decide at present.
func TestInspectIdleKey(t *testing.T) {
	o := &clitest.Cluster{Key: peer.KeyStatus{Node: "node-b", Partition: 417, Generation: "5.node-b.2", Age: limiter.Instant(0).Sub}}
	code, out, _ := command(t, "", "inspect", "--admin", o.Serve(t), "--key", clitest.Key)
	if code != 0 {
		t.Errorf("exit code %d", code)
	}
	golden(t, "inspect_idle.txt", out)
}

// A key on standard input has the same effect as one on the command line.
func TestInspectReadsTheKey(t *testing.T) {
	addr := busy().Serve(t)
	_, want, _ := command(t, "", "inspect", "--admin", addr, "--key", clitest.Key, "--tier", "pro")
	for _, in := range []string{clitest.Key, clitest.Key + "\n", clitest.Key + "\r\n"} {
		if code, out, stderr := command(t, in, "inspect", "--admin", addr, "--key", "-", "--tier", "pro"); code != 0 || out != want {
			t.Errorf("%q: %d %s\n%s", in, code, stderr, out)
		}
	}
	for _, in := range []string{"", "\n", strings.Repeat("k", limiter.MaxKeyLen+1)} {
		if code, _, stderr := command(t, in, "inspect", "--admin", addr, "--key", "-"); code != cli.ExitFailed || !strings.Contains(stderr, "1 to 256 bytes") {
			t.Errorf("%d bytes: %d %q", len(in), code, stderr)
		}
	}
}

func TestInspectReset(t *testing.T) {
	o := busy()
	addr := o.Serve(t)
	code, out, _ := command(t, "", "inspect", "--admin", addr, "--key", clitest.Key, "--reset")
	if code != 0 || !strings.HasSuffix(out, "\nreset: usage cleared\n") || o.Resets.Load() != 1 {
		t.Errorf("%d, %d resets\n%s", code, o.Resets.Load(), out)
	}
	o = busy()
	o.Found = false
	code, out, _ = command(t, "", "inspect", "--admin", o.Serve(t), "--key", clitest.Key, "--reset", "-o", "json")
	var k KeyJSON
	if err := json.Unmarshal([]byte(out), &k); err != nil || code != 0 || k.Reset == nil || *k.Reset {
		t.Errorf("%d %v\n%s", code, err, out)
	}
	o = busy()
	if code, out, _ := command(t, "", "inspect", "--admin", o.Serve(t), "--key", clitest.Key, "-o", "json"); code != 0 || o.Resets.Load() != 0 || strings.Contains(out, `"reset":`) {
		t.Errorf("without --reset: %d, %d resets", code, o.Resets.Load())
	}
}

// What an organization shares is inspected and forgotten by its name, and is not that of an API key of the same name.
func TestOrganizationsAreInspectedAndReset(t *testing.T) {
	o := busy()
	o.Policy = clitest.Policy + "organizations: {acme: {tier: pro}}\n"
	addr := o.Serve(t)
	o.Wanted = o.Hasher.Organization("acme")
	for _, args := range [][]string{{"inspect", "--organization", "acme", "--reset"}, {"inspect", "--key", "acme", "--tier", "@organization", "--reset"}, {"reset", "--organization", "acme"}} {
		before := o.Resets.Load()
		code, out, stderr := command(t, "", append(args, "--admin", addr)...)
		if code != 0 || !strings.HasSuffix(out, "reset: usage cleared\n") || o.Resets.Load() != before+1 {
			t.Errorf("%v: %d %s %s", args, code, out, stderr)
		}
	}
	o.Wanted, o.Key, o.Found = o.Hasher.Organization("nobody"), peer.KeyStatus{}, false // its leader has nothing of it
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"reset", "--key", "acme"}, "nobody holds the partition"},
		{[]string{"reset", "--organization", "nobody"}, `--organization: no such organization in the policy or in the nodes' lookup caches. This flag takes an ID: to search by display name, use --name`},
		{[]string{"inspect", "--organization", "nobody"}, `--organization: no such organization in the policy or in the nodes' lookup caches. This flag takes an ID: to search by display name, use --name`},
		{[]string{"inspect", "--organization", "acme", "--tier", "gold"}, "--tier: the node's policy has no such tier"},
		{[]string{"inspect", "--organization", "acme", "--limit", "5/1m"}, "--limit: "},
		{[]string{"inspect", "--organization", "acme", "--renews-on", "32"}, "--renews-on: must be a day of the month"},
		{[]string{"inspect", "--key", "acme", "--renews-on", "08"}, "--renews-on: applies only to an organization"},
		{[]string{"reset", "--organization", "acme", "--key", "k"}, "--organization: can't be combined with --key"},
		{[]string{"reset"}, "--key: is missing"},
	} {
		if code, _, stderr := command(t, "", append(c.args, "--admin", addr)...); code != cli.ExitFailed || !strings.Contains(stderr, c.want) {
			t.Errorf("%v: %d %s, want %s", c.args, code, stderr, c.want)
		}
	}
}

// The output says that requests of a suspended key are denied, even if some of its limit is left.
func TestInspectSuspendedKey(t *testing.T) {
	o := busy()
	addr := o.Serve(t)
	o.Wanted = o.Hasher.Key("sk_suspended")
	code, out, _ := command(t, "", "inspect", "--admin", addr, "--key", "sk_suspended")
	if code != 0 || !strings.Contains(out, "pro, but the key is suspended: all its requests are denied") {
		t.Errorf("%d\n%s", code, out)
	}
}

// The output says so if the limits are not those of the tier, or deny nothing.
func TestInspectTellsOwnLimitsAndShadows(t *testing.T) {
	o := busy()
	o.Policy = "tiers: {pro: {windows: [{limit: 60, per: 1m}], shadow: true, concurrent: none}}\nkeys: [{sha256: " + policy.HashKey(clitest.Key) + ", concurrent: 3}]\n"
	code, out, _ := command(t, "", "inspect", "--admin", o.Serve(t), "--key", clitest.Key)
	if code != 0 || !strings.Contains(out, "pro, with custom limits for this key (shadow: limits are not enforced)") {
		t.Errorf("%d\n%s", code, out)
	}
}

// If the policy requires listed keys, a key that is not listed is shown without a tier.
func TestInspectUnknownKey(t *testing.T) {
	o := busy()
	o.Policy = "tiers: {pro: {windows: [{limit: 60, per: 1m}]}}\nrequire_known_keys: true\n"
	code, out, _ := command(t, "", "inspect", "--admin", o.Serve(t), "--key", clitest.Key)
	if code != 0 {
		t.Errorf("exit code %d", code)
	}
	golden(t, "inspect_unknown.txt", out)
}

// The error says why the call failed, and does not show the key.
func TestInspectFails(t *testing.T) {
	addr := busy().Serve(t)
	for _, c := range []struct{ key, tier, want string }{
		{"", "", "--key: is missing"},
		{clitest.Key, "platinum", "--tier: the node's policy has no such tier"},
		{"sk_live_other", "", "nobody holds the partition"},
	} {
		code, out, stderr := command(t, "", "inspect", "--admin", addr, "--key", c.key, "--tier", c.tier)
		if code != cli.ExitFailed || out != "" || !strings.Contains(stderr, c.want) || strings.Contains(stderr, "sk_live") {
			t.Errorf("%v: %d %q %q", c, code, out, stderr)
		}
	}
}

// If the answer has only a part of the history, the output marks the numbers that depend on the rest.
func TestInspectALongHistory(t *testing.T) {
	o := busy()
	o.Key.State.History = nil
	for range limiter.MaxInspected {
		o.Key.State.History = append(o.Key.State.History, limiter.Entry{At: limiter.Instant(1000 * time.Second), Units: 1})
	}
	code, out, _ := command(t, "", "inspect", "--admin", o.Serve(t), "--key", clitest.Key, "--tier", "pro")
	for _, want := range []string{"at least 1000  at most 0 ", "at most 1m", "only the newest 1000 entries"} {
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("%d, without %q\n%s", code, want, out)
		}
	}
}

// Of a key with thousands of runs people see the oldest and how many more there are, and scripts all.
func TestInspectManyRuns(t *testing.T) {
	shorttest.Skip(t)
	o := busy()
	o.Key.State.Leases = nil
	for i := range 40_000 {
		o.Key.State.Leases = append(o.Key.State.Leases, limiter.Lease{RunID: fmt.Sprint("run_", i), Tier: "pro", Acquired: limiter.Instant(i) * limiter.Instant(time.Millisecond), Expiry: limiter.Instant(2000 * time.Second)})
	}
	addr := o.Serve(t)
	code, out, stderr := command(t, "", "inspect", "--admin", addr, "--key", clitest.Key, "--tier", "pro")
	if code != 0 || strings.Count(out, "\n") > 100 || !strings.Contains(out, "runs: 40000 of 3\n") || !strings.Contains(out, `"run_0"`) || !strings.HasSuffix(out, "  … and 39950 newer leases (-o json lists all)\n") {
		t.Errorf("%d %s\n%.9000s", code, stderr, out)
	}
	code, out, _ = command(t, "", "inspect", "--admin", addr, "--key", clitest.Key, "-o", "json")
	var k KeyJSON
	if err := json.Unmarshal([]byte(out), &k); err != nil || code != 0 || len(k.Leases) != 40_000 {
		t.Errorf("%d %v, %d leases", code, err, len(k.Leases))
	}
}

// The node speaks of the tier, where the user has typed --limit.
func TestInspectNamesTheFlagOfLimits(t *testing.T) {
	code, _, stderr := command(t, "", "inspect", "--admin", clitest.ThreeNodes().Serve(t), "--key", clitest.Key, "--limit", "5/1m")
	if code != cli.ExitFailed || !strings.HasPrefix(stderr, "sluice: --limit: ") {
		t.Errorf("%d %s", code, stderr)
	}
}

// No node has had a request for the key, so its identity is only known from its text.
func TestAListedKeyWithoutLimitsShowsItsOrganizationAndIsNotReset(t *testing.T) {
	o := busy()
	o.Policy = "tiers: {pro: {windows: [{limit: 60}]}}\norganizations: {acme: {tier: pro}}\n" +
		"keys: [{sha256: '" + policy.HashKey("sk_shares") + "', name: Ann, tier: '@organization', organization: acme}]"
	addr := o.Serve(t)
	o.Wanted = o.Hasher.Organization("acme")
	for flag, value := range map[string]string{"--key": "sk_shares", "--name": "Ann", "--hash": policy.HashKey("sk_shares")} {
		code, out, stderr := command(t, "", "inspect", "--admin", addr, flag, value)
		if code != 0 || !strings.Contains(out, "no limits of its own") || !strings.Contains(out, "run_8") || strings.Contains(out, "identity   0000") {
			t.Errorf("inspect %s: %d %s %s", flag, code, out, stderr)
		}
		if _, out, _ = command(t, "", "inspect", "--admin", addr, flag, value, "-o", "json"); !strings.Contains(out, `"organization_only"`) {
			t.Errorf("inspect %s: %s", flag, out)
		}
		for _, args := range [][]string{{"reset"}, {"reset", "--meter", "requests"}, {"inspect", "--reset"}} {
			code, _, stderr = command(t, "", append(args, "--admin", addr, flag, value)...)
			if code != cli.ExitFailed || !strings.Contains(stderr, flag+": nothing was reset") || !strings.Contains(stderr, "--organization acme") || o.Resets.Load() > 0 {
				t.Errorf("%v %s: %d %s", args, flag, code, stderr)
			}
		}
	}
}

func TestInspectClaimsADenialOfALookedUpKeyOnlyIfItHoldsEverywhere(t *testing.T) {
	for _, status := range []adminv1.KeyStatus{adminv1.KeyStatus_KEY_STATUS_REVOKED, adminv1.KeyStatus_KEY_STATUS_UNKNOWN} {
		for _, organization := range []string{"", "org_17"} {
			for _, everywhere := range []bool{false, true} {
				k := keyOf(&adminv1.InspectResponse{LookedUp: true, Status: status, Organization: organization, DeniedEverywhere: everywhere})
				if line := tierLine(k); strings.Contains(line, "are denied") != everywhere {
					t.Errorf("denied everywhere is %t: %s", everywhere, line)
				}
			}
		}
	}
}

func TestInspectSaysThatTheDatabaseDiffers(t *testing.T) {
	k := keyOf(&adminv1.InspectResponse{
		LookedUp: true, Status: adminv1.KeyStatus_KEY_STATUS_ACTIVE, Tier: "pro", OutdatedNodes: []string{"a"}, ChangeWithinMs: 32_000,
		Database: &adminv1.DatabaseEntry{Status: adminv1.KeyStatus_KEY_STATUS_REVOKED}, LookupNotes: []string{"A note."},
	})
	var text strings.Builder
	k.print(&text)
	if !strings.Contains(text.String(), "pro (the database differs") || !strings.Contains(text.String(), "A note.") {
		t.Error(text.String())
	}
	encoded, _ := json.Marshal(k)
	if want := `"database":{"status":"revoked"},"outdated_nodes":["a"],"change_within_ms":32000`; !strings.Contains(string(encoded), want) {
		t.Errorf("%s lacks %s", encoded, want)
	}
}
