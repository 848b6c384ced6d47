package admincmd

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/limiter"
)

func TestTop(t *testing.T) {
	o := clitest.ThreeNodes()
	o.Silent = map[string]error{"node-c": errors.New("connection refused")}
	o.Denied = map[string]peer.LimitedKeys{"node-a": {Over: 94 * time.Second, Unseen: 3, Keys: []peer.LimitedKey{
		{ID: limiter.IdentityOf(0xa36fe1e25db5470c, 0x81e99929b727c091), SHA256: [32]byte{0xab, 0xcd}, Tier: strings.Repeat("long", 16), Count: 1 << 27, Missing: 1 << 26, Since: time.Hour},
		{ID: limiter.IdentityOf(1, 2), Tier: "free", Count: 7, Since: 90 * time.Second},
	}}}
	addr := o.Serve(t)
	code, out, stderr := command(t, "", "top", "--admin", addr)
	for _, text := range []string{
		"denials are missing from node-c: connection refused\n", "limited most in the last 1m34s:", "a36fe1e25db5470c81e99929b727c091  abcd00000000  " + strings.Repeat("long", 16), "134217728 to 201326592",
		"00000000000000010000000000000002  -             free", "(60m)", "(90s)",
	} {
		if !strings.Contains(out, text) {
			t.Errorf("%q is missing from\n%s", text, out)
		}
	}
	if code != 0 || stderr != "" {
		t.Errorf("exit code %d, %s", code, stderr)
	}
	_, out, _ = command(t, "", "top", "--admin", addr, "--limit", "1", "-o", "json")
	var top LimitedJSON
	if err := json.Unmarshal([]byte(out), &top); err != nil || len(top.Keys) != 1 || *top.Keys[0].Denials != 1<<27 || time.Since(top.Keys[0].Since).Round(time.Minute) != time.Hour {
		t.Errorf("%v: %s", err, out)
	}
	o.Denied = nil
	if _, out, _ = command(t, "", "top", "--admin", addr); !strings.Contains(out, "no key was limited") {
		t.Errorf("with no denials: %s", out)
	}
}

// cancelingWriter ends a context once it has got two pages.
type cancelingWriter struct {
	pages  []string
	cancel context.CancelFunc
}

func (w *cancelingWriter) Write(page []byte) (int, error) {
	if w.pages = append(w.pages, string(page)); len(w.pages) == 2 {
		w.cancel()
	}
	return len(page), nil
}

func TestTopWatch(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out, root := &cancelingWriter{cancel: cancel}, newRoot()
	root.SetOut(out)
	code := cli.Run(ctx, root, []string{"top", "--admin", clitest.ThreeNodes().Serve(t), "--by", "requests", "--watch", "--every", "1ms", "-o", "json"})
	const page = `{"by":"requests","keys":[],"over_ms":0,"unanswered":[],"sampled":false}` + "\n"
	if code != 0 || !slices.Equal(out.pages, []string{page, page}) {
		t.Errorf("exit code %d, pages %q", code, out.pages)
	}
}

// What is not exact, or is missing, is said above the table.
func TestTopSaysWhatItLacks(t *testing.T) {
	o := clitest.ThreeNodes()
	o.Silent = map[string]error{"node-c": errors.New("there is no connection")}
	o.Denied = map[string]peer.LimitedKeys{"node-a": {Sampled: true, Keys: []peer.LimitedKey{{ID: limiter.IdentityOf(1, 2), TierRef: "free", Count: 7}}}}
	const want = "requests are missing from node-c: there is no connection\nkeys left out because no node responded for them: 1\n" +
		"requests are estimated from a sample"
	if _, out, _ := command(t, "", "top", "--admin", o.Serve(t), "--by", "used"); !strings.HasPrefix(out, want) {
		t.Errorf("%s\nwant %s", out, want)
	}
}
