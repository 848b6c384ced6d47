package reload

import (
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server/metrics"
)

func noOlderMembers([]string) []peer.OlderMember { return nil }

// following writes a valid policy to path, and returns a Reloader that follows it.
func following(t *testing.T, path string, log *strings.Builder) *Reloader {
	t.Helper()
	if err := os.WriteFile(path, []byte("tiers: {one: {windows: [{limit: 1}]}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	r, err := New(Config{
		PolicyFile: path, EnvoySettings: (*policy.Policy).Envoy, Publish: func(*Snapshot) { t.Error("a snapshot is published") },
		MembersLacking: noOlderMembers, Metrics: metrics.New(), Log: slog.New(slog.NewTextHandler(log, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// A file may become readable without a change of its inode, size or time. So a policy file that cannot be read must be
// tried again. In this test it is a folder for a while.
func TestAPolicyThatCannotBeReadIsTriedAgain(t *testing.T) {
	path, log := filepath.Join(t.TempDir(), "policy.yaml"), new(strings.Builder)
	r := following(t, path, log)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	r.policyFile.watch.Changed() // the first look
	for i := range 5 {
		if !r.policyFile.watch.Changed() {
			t.Errorf("look %d: the file is not tried", i)
		}
		r.poll()
	}
	page := httptest.NewRecorder()
	r.config.Metrics.SetReader(func() metrics.Readings { return metrics.Readings{} })
	r.config.Metrics.Handler("").ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), "GET", "/metrics", nil))
	if !strings.Contains(page.Body.String(), `sluice_policy_reloads_total{result="refused"} 1`+"\n") {
		t.Errorf("the refusal is not counted once:\n%s", page.Body)
	}
	if logged := strings.Count(log.String(), "keeping the previous policy"); logged != 1 || !strings.Contains(log.String(), "is a directory") {
		t.Errorf("logged %d times, want once: %s", logged, log)
	}

	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("no policy"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.policyFile.watch.Changed()
	r.poll()
	if r.policyFile.watch.Changed() {
		t.Error("a file that is wrong is tried again, though it is the same")
	}
}

// If the policy file is removed, the node keeps its policy and logs the problem once, as it could not start again.
func TestRemovedPolicyFileIsReported(t *testing.T) {
	path, log := filepath.Join(t.TempDir(), "policy.yaml"), new(strings.Builder)
	r := following(t, path, log)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		r.poll()
	}
	if reports := strings.Count(log.String(), "no such file"); reports != 1 {
		t.Errorf("reported %d times, want once: %s", reports, log)
	}
}

func TestAPolicyWaitsForItsLookupToken(t *testing.T) {
	dir, log := t.TempDir(), new(strings.Builder)
	r := following(t, filepath.Join(dir, "policy.yaml"), log)
	published := 0
	r.config.Publish = func(*Snapshot) { published++ }
	for _, file := range [][2]string{
		{"policy.yaml", "tiers: {a: {windows: [{limit: 1}]}}\nkey_lookup: {url: 'http://app', token_file: token}"},
		{"token", "0123456789abcdef"},
	} {
		if published > 0 {
			t.Fatal("the policy is used without its token")
		}
		if err := os.WriteFile(filepath.Join(dir, file[0]), []byte(file[1]), 0o600); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			r.poll()
		}
	}
	if published != 1 || strings.Count(log.String(), "key_lookup.token_file") != 1 {
		t.Errorf("%d policies were published, and the log is:\n%s", published, log)
	}
}
