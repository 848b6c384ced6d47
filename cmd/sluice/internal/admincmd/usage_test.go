package admincmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/admin"
)

// storedCounts stands in for the holders.
type storedCounts struct {
	admin.Cluster // nil: no test calls its other methods

	t       *testing.T
	network *memnet.Network
	addr    string

	mu       sync.Mutex
	used     map[limiter.Key]uint32
	calls    int // of SetUsage, without dry runs
	oldEnd   limiter.Date
	fail     func(call, item int) error // may be nil
	rejected error                      // the result of CanSetUsage
}

const someDate = 20_835 // 17 January 2027

func (s *storedCounts) CanSetUsage(context.Context) error { return s.rejected }

func (s *storedCounts) Usage(_ context.Context, queries []limiter.UsageQuery) []peer.Result[limiter.KeyUsage] {
	s.mu.Lock()
	defer s.mu.Unlock()
	results := make([]peer.Result[limiter.KeyUsage], len(queries))
	for i, q := range queries {
		month := limiter.WindowState{Per: limiter.CalendarMonth, Used: s.used[q.Key], End: someDate}
		results[i].Value.Windows = []limiter.WindowState{month}
	}
	return results
}

func (s *storedCounts) SetUsage(_ context.Context, updates []limiter.UsageUpdate) []peer.Result[limiter.UsageChange] {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(updates) > 0 && !updates[0].DryRun {
		s.calls++
	}
	results := make([]peer.Result[limiter.UsageChange], len(updates))
	for i, u := range updates {
		results[i].Value = limiter.UsageChange{Before: s.used[u.Key], End: someDate, OldEnd: s.oldEnd}
		if s.fail != nil && !u.DryRun {
			results[i].Err = s.fail(s.calls, i)
		}
		if results[i].Err == nil && !u.DryRun {
			s.used[u.Key] = u.Used
		}
	}
	return results
}

// withStoredCounts runs a test in a bubble with an admin port.
func withStoredCounts(t *testing.T, test func(t *testing.T, s *storedCounts)) {
	synctest.Test(t, func(t *testing.T) {
		s := &storedCounts{t: t, network: new(memnet.Network), used: make(map[limiter.Key]uint32)}
		p, err := policy.Parse([]byte(`
tiers: {pro: {windows: [{limit: 1000, per: calendar_month}]}, team: {windows: [{limit: 9000, per: calendar_month}]}}
default_tier: pro
organizations: {acme: {tier: pro, name: Acme, renews_on: 17}}`))
		secrets, secretErr := limiter.NewSecrets([]byte("the secret of the cluster"))
		if err = errors.Join(err, secretErr); err != nil {
			t.Fatal(err)
		}
		hasher := limiter.NewHasher(secrets, 1021)
		server := admin.NewServer(admin.Config{
			Cluster: &clitest.Cluster{Cluster: s, Wanted: hasher.Key(clitest.Key)}, Hasher: hasher, Policy: p, Log: slog.New(slog.DiscardHandler),
			NotReady: func() string { return "" }, Lookups: lookup.New(lookup.Config{}),
		})
		lis := clitest.ListenOn(t, s.network)
		s.addr = lis.Addr().String()
		go func() { _ = server.Serve(lis) }()
		defer func() { _ = server.Shutdown(context.Background()) }()
		test(t, s)
	})
}

// expect runs `sluice usage set`, and checks its exit code and parts of its output.
func (s *storedCounts) expect(code int, args string, want ...string) (stdout string) {
	s.t.Helper()
	got, stdout, stderr := commandOn(s.t, s.network, append([]string{"usage", "set", "--admin", s.addr}, strings.Fields(args)...)...)
	for _, part := range want {
		if got != code || !strings.Contains(stdout+stderr, part) {
			s.t.Errorf("%s: exit code %d, want %d and %q in:\n%.2000s%s", args, got, code, part, stdout, stderr)
		}
	}
	return stdout
}

// file returns the flag for a file with this text.
func (s *storedCounts) file(text string) string {
	path := filepath.Join(s.t.TempDir(), "usage.csv")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return "--file " + path
}

// manyRows returns a file with n unknown organizations, whose IDs have this many bytes.
func manyRows(n, size int) string {
	var text strings.Builder
	text.WriteString("organization,used,tier,renews_on\n")
	for i := range n {
		fmt.Fprintf(&text, "o%0*d,5,pro,1\n", size-1, i)
	}
	return text.String()
}

func TestUsageSet(t *testing.T) {
	withStoredCounts(t, func(t *testing.T, s *storedCounts) {
		s.expect(0, "--organization acme --used 42", "set requests from 0 to 42 for organization acme (Acme), in the month that ends on 2027-01-17 00:00 UTC\n")
		s.expect(0, "--organization acme --used 7 --dry-run --renews-on 08", "would set requests from 42 to 7", "was ignored. Using tier pro and billing day 17")
		s.expect(0, "--organization acme --used 0 --tier team -o json", `"used_before": 42,`, `"used": 0,`, "\"ignored\": [\n    \"tier\"\n")
		s.expect(0, "--key "+clitest.Key+" --used 1", "its tier is assumed")
		for args, want := range map[string]string{
			"--used 1":                                     "--organization: is missing",
			"--organization acme":                          "--used: is missing",
			"--organization acme --used 1000000001":        "--used: must be from 0",
			"--organization acme --used 1 --meter=":        "--meter: is empty",
			"--organization acme --used 1 --renews-on 0":   "--renews-on: must be a day",
			"--organization acme --used 1 --period week":   "--period: must be month or day",
			"--organization acme --used 1 --period day":    "--period: the tier pro has no calendar_day window",
			"--organization acme --used 1 --file a.csv":    "--file: can't be combined with --organization",
			"--organization new --used 1 --tier pro":       "--renews-on: is required",
			"--key acme --used 1":                          "Use --organization",
			"--used 0 " + s.file("organization,used\na,1"): "--used: only fills in empty cells",
		} {
			s.expect(cli.ExitFailed, args, want)
		}
		s.oldEnd = someDate + 3
		s.expect(0, "--organization acme --used 1 --renews-on 17", "2027-01-17 00:00 UTC instead of 2027-01-20", "had another billing day")
		s.fail = func(int, int) error { return peer.ErrUnconfirmed }
		s.expect(cli.ExitFailed, "--organization acme --used 1", "may or may not be set")
	})
}

func TestUsageSetValidatesTheWholeFileFirst(t *testing.T) {
	withStoredCounts(t, func(t *testing.T, s *storedCounts) {
		s.expect(cli.ExitFailed, s.file(manyRows(1500, 8)+"late,5,gold,1\nlater,5,pro,\n"), "has 2 errors, so nothing was changed",
			"line 1502, column 3 (tier): the policy has no such tier", "line 1503, column 4 (renews_on): is required")
		s.expect(cli.ExitFailed, s.file("organization,used,period\nacme,1,\nacme,2,month\n"), "line 3, column 2 (used): line 2 sets the same count")
		s.expect(0, "--dry-run "+s.file("organization,used,period,plan\nacme,1,,\nacme,1,month,\n"), "would set 1 count:", "ignoring unknown columns: plan")
		s.rejected = fmt.Errorf("node c: %w", peer.ErrAwaitsDisk)
		s.expect(cli.ExitFailed, s.file(manyRows(1, 8)), "stored counts that are still missing", "Nothing was changed")
		if s.calls != 0 {
			t.Errorf("%d calls have set counts", s.calls)
		}
	})
}

func TestUsageSetSplitsAFileIntoRequestsThatFit(t *testing.T) {
	withStoredCounts(t, func(t *testing.T, s *storedCounts) {
		s.expect(0, s.file(manyRows(1000, 200)+"acme,5,team,17\n"), "set 1001 counts:", "in 1000 rows, Sluice doesn't know", "line 1002: using tier pro")
		if len(s.used) != 1001 {
			t.Errorf("%d counts are set", len(s.used))
		}
	})
}

func TestUsageSetAfterAFailureHalfway(t *testing.T) {
	withStoredCounts(t, func(t *testing.T, s *storedCounts) {
		file := s.file(manyRows(2500, 8))
		failFrom := func(last int) func(int, int) error {
			s.calls = 0
			return func(call, item int) error {
				if call == 2 && item%4 == 1 || call > 2 && call <= last {
					return limiter.ErrUndecided
				}
				return nil
			}
		}
		s.fail = failFrom(1000)
		s.expect(cli.ExitFailed, file, "after setting 1750 of 2500 counts", "lines 2 to 1002: set\n",
			"lines 1003 to 2001: 749 set, and the others may or may not be set", "lines 2002 to 2501: unchanged", "again is harmless")

		s.fail = failFrom(1000)
		var out usageImportJSON
		if err := json.Unmarshal([]byte(s.expect(cli.ExitFailed, "-o json "+file, "stopped")), &out); err != nil || out.Complete || len(out.Counts) != 1750 {
			t.Errorf("complete %t with %d counts: %v", out.Complete, len(out.Counts), err)
		}

		s.fail = failFrom(10)
		if s.expect(0, file, "retrying", "set 2500 counts"); len(s.used) != 2500 {
			t.Errorf("%d counts are set", len(s.used))
		}

		s.calls, s.fail = 0, func(int, int) error { return limiter.ErrTableFull }
		if s.expect(cli.ExitFailed, file, "--max-keys"); s.calls != 1 {
			t.Errorf("%d calls with a full table", s.calls)
		}
	})
}
