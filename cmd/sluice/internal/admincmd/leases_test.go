package admincmd

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/limiter"
)

// Runs and reservations of all keys are listed with what they hold.
func TestLeases(t *testing.T) {
	key := limiter.Key{ID: limiter.IdentityOf(0x1234, 0x5678)}
	o := &clitest.Cluster{LiveLeases: []peer.LeaseStatus{
		{Node: "node-b", Key: key, RunID: "report", Tier: "pro", Age: time.Hour, Left: 20 * time.Second},
		{Node: "node-b", Key: key, RunID: "export", TaskID: "t", Tier: "pro", Age: time.Minute, Left: 20 * time.Second, Units: 5},
		{Node: "node-a", Key: key, RunID: "chat", Tier: "tokens", Age: time.Second, Left: 30 * time.Second, Units: 2000, NoSlot: true},
	}}
	addr := o.Serve(t)
	code, out, stderr := command(t, "", "leases", "--admin", addr)
	if code != 0 || stderr != "" {
		t.Errorf("exit code %d, %s", code, stderr)
	}
	golden(t, "leases.txt", out)
	code, out, _ = command(t, "", "leases", "--admin", addr, "--limit", "2", "-o", "json")
	var got leasesJSON
	if err := json.Unmarshal([]byte(out), &got); err != nil || code != 0 || len(got.Leases) != 2 || !got.More || got.Leases[1].RequestCost != 5 || got.Leases[1].Identity != key.ID.String() {
		t.Errorf("%d %v\n%s", code, err, out)
	}
	if _, out, _ := command(t, "", "leases", "--admin", addr, "--limit", "1"); !strings.HasSuffix(out, "there are more leases: raise --limit to show them\n") {
		t.Errorf("with a limit: %s", out)
	}
	o = &clitest.Cluster{}
	if code, out, _ := command(t, "", "leases", "--admin", o.Serve(t)); code != 0 || out != "no in-flight runs or reservations\n" {
		t.Errorf("without any: %d %s", code, out)
	}
}
