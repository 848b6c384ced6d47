package reload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/cluster/peer"
)

func TestAPolicyWaitsForOlderMembers(t *testing.T) {
	var log strings.Builder
	path := filepath.Join(t.TempDir(), "policy.yaml")
	r := following(t, path, &log)
	older := []string{"node-1", "node-2"}
	r.config.MembersLacking = func(fields []string) (all []peer.OlderMember) {
		if len(fields) == 0 {
			return nil
		}
		for _, name := range older {
			all = append(all, peer.OlderMember{Name: name, Release: "0.5.0", Lacks: fields})
		}
		return all
	}
	if err := os.WriteFile(path, []byte("tiers: {one: {windows: [{limit: 1, burst: 2}]}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.ReloadFiles()
	for len(older) > 0 {
		r.poll()
		r.poll()
		if err, _ := r.Problems(); err == nil || !strings.HasPrefix(err.Error(), path+": "+older[0]+" runs Sluice 0.5.0, which doesn't support burst") {
			t.Fatalf("with %v the problem is %v", older, err)
		}
		older = older[1:]
	}
	if n := strings.Count(log.String(), "rejected the policy file"); n != 2 {
		t.Errorf("%d rejections are logged, want one for each set of members:\n%s", n, &log)
	}

	r.config.Publish = func(*Snapshot) {}
	r.poll()
	if err, _ := r.Problems(); err != nil || !r.Current().Policy.DefaultTier().Kind().IsBucket() {
		t.Errorf("after the upgrade the policy is not applied: %v", err)
	}

	older = []string{"node-3"} // it joins afterwards
	r.poll()
	r.poll()
	if conflict := r.Conflict(); !strings.Contains(conflict, "node-3 runs Sluice 0.5.0") || strings.Count(log.String(), conflict) != 1 {
		t.Errorf("the conflict is %q, and must be logged once:\n%s", conflict, &log)
	}
}
