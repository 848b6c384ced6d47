package admincmd

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/limiter"
)

func TestTopListsWouldBeDenialsApart(t *testing.T) {
	o := clitest.ThreeNodes()
	o.Policy = "tiers: {trial: {windows: [{limit: 10}], shadow: true}}"
	o.Denied = map[string]peer.LimitedKeys{"node-a": {Over: time.Minute}}
	o.WouldDeny = map[string]peer.LimitedKeys{"node-a": {Keys: []peer.LimitedKey{
		{ID: limiter.IdentityOf(1, 2), Tier: "trial", Count: 7}, {ID: limiter.IdentityOf(1, 3), Tier: "trial", Count: 2},
	}}}
	o.NoWouldDeny = map[string]error{"node-c": errors.New("no connection")}
	addr := o.Serve(t)
	_, out, _ := command(t, "", "top", "--admin", addr, "--limit", "1")
	clitest.Fits(t, out)
	for _, text := range []string{
		"no key was limited in the last 1m ", "would-be denials are missing from node-c: no connection", "would have been denied in the last 1m:",
		"00000000000000010000000000000002 - trial 7 ", "more keys that would have been denied: 1",
	} {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			t.Errorf("%q is missing from\n%s", text, out)
		}
	}
	_, out, _ = command(t, "", "top", "--admin", addr, "-o", "json")
	var top LimitedJSON
	if err := json.Unmarshal([]byte(out), &top); err != nil || len(top.Keys) != 0 || len(top.Unanswered) != 0 ||
		top.WouldDeny.Keys[0].WouldDeny != 7 || top.WouldDeny.Keys[0].Denials != nil {
		t.Errorf("%v: %s", err, out)
	}
}
