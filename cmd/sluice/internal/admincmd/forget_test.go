package admincmd

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
)

func TestForget(t *testing.T) {
	const both = `{
  "failed": [],
  "found": true
}`
	for name, c := range map[string]struct {
		args []string
		errs map[string]error // by member
		code int
		want string
	}{
		"vanished":         {[]string{"node-d"}, nil, 0, "node-d has been forgotten"},
		"as JSON":          {[]string{"node-d", "-o", "json"}, nil, 0, both},
		"repeated":         {[]string{"earlier"}, nil, 0, "earlier was already forgotten"},
		"member":           {[]string{"node-b"}, nil, cli.ExitFailed, "node-b is still running. Stop it first"},
		"unknown":          {[]string{"node-x"}, nil, cli.ExitFailed, "closest match is node-d, which is no longer in the cluster"},
		"near to a member": {[]string{"nod-b"}, nil, cli.ExitFailed, "closest match is node-b, which is in the cluster"},
		"an API key":       {[]string{clitest.Key}, nil, cli.ExitFailed, "the cluster knows no node with this name"},
		"no name":          {nil, nil, cli.ExitFailed, "For example: sluice forget node-3"},
		"not reached": {
			[]string{"node-d"}, map[string]error{"node-a": context.DeadlineExceeded, "node-b": errors.New("there is no connection to node-b")}, cli.ExitFailed,
			"  node-a: timed out. Run the command again when this is fixed\n  node-b: there is no connection to node-b. Run",
		},
	} {
		o := clitest.ThreeNodes()
		o.Nodes[0].Former = []peer.Former{{Name: "node-d"}} // of node-c
		o.OnForget = func(at, former string) (bool, error) { return former == "earlier", c.errs[at] }
		code, out, stderr := command(t, "", append([]string{"forget", "--admin", o.Serve(t)}, c.args...)...)
		if code != c.code || !strings.Contains(out+stderr, c.want) || strings.Contains(out+stderr, clitest.Key) {
			t.Errorf("%s: exit code %d: %s%s\nwant %d with %q", name, code, out, stderr, c.code, c.want)
		}
	}
}
