package servecmd

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// A container is `sluice serve` with a hostname of its own.
type container struct {
	log  testlog.Log
	stop func()
}

func startContainer(t *testing.T, hostname, dataDir string, args ...string) *container {
	t.Helper()
	config := t.TempDir()
	for name, text := range map[string]string{"key": "the secret of this test", "policy": "tiers: {free: {windows: [{limit: 1000, per: 30d}]}}"} {
		if err := os.WriteFile(filepath.Join(config, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f, cmd, c := serveFlags{hostname: hostname}, new(cobra.Command), new(container)
	f.addAll(cmd)
	args = append(args, "--grpc=127.0.0.1:0", "--peer=127.0.0.1:0", "--gossip=127.0.0.1:0", "--http=", "--admin=", "--max-keys=1000",
		"--key-file="+filepath.Join(config, "key"), "--policy="+filepath.Join(config, "policy"), "--data-dir="+dataDir)
	if err := cmd.ParseFlags(args); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cmd.SetContext(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := f.serve(cmd, c.log.Logger(0), nil); err != nil {
			t.Errorf("%s: %v\n%s", hostname, err, &c.log)
		}
	}()
	c.stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(c.stop)
	c.log.Await(t, "msg=ready")
	return c
}

// logged returns the last value of an attribute in the log lines with a message.
func (c *container) logged(message, attribute string) string {
	lines := c.log.Lines("msg=" + message)
	return regexp.MustCompile(" " + attribute + `=(\S+)`).FindStringSubmatch(lines[len(lines)-1])[1]
}

func (c *container) wantRemaining(t *testing.T, cost, want uint32) {
	t.Helper()
	limiter, err := client.New(c.logged("ready", "grpc"), client.WithTimeout(testwait.Deadline))
	if err != nil {
		t.Fatal(err)
	}
	defer limiter.Close()
	if d, err := limiter.Check(t.Context(), client.CheckRequest{Key: "k", Cost: &cost}); err != nil || d.Remaining != want {
		t.Errorf("%d remain, want %d: %v", d.Remaining, want, err)
	}
}

func TestANodeKeepsItsCountsUnderANewHostname(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := startContainer(t, "fdb63d3403eb", dir)
	first.wantRemaining(t, 400, 600)
	first.stop()
	second := startContainer(t, "96c78136d39b", dir)
	second.wantRemaining(t, 1, 599)
	second.stop()

	startContainer(t, "96c78136d39b", dir, "--name=chosen").wantRemaining(t, 0, 1000)
}

func TestAClonedMachineJoinsUnderAnotherName(t *testing.T) {
	t.Parallel()
	for hostname, want := range map[string]string{"clone": `^clone$`, "original": `^original-[0-9a-f]{4}$`} {
		t.Run(hostname, func(t *testing.T) {
			t.Parallel()
			dir, cloned := t.TempDir(), t.TempDir()
			original := startContainer(t, "original", dir)
			original.wantRemaining(t, 400, 600)
			original.stop() // so that no file changes during the copy
			if err := os.CopyFS(cloned, os.DirFS(dir)); err != nil {
				t.Fatal(err)
			}
			original = startContainer(t, "original", dir)
			clone := startContainer(t, hostname, cloned, "--join="+original.logged("joining", "gossip"))
			if name := clone.logged("joining", "name"); !regexp.MustCompile(want).MatchString(name) || strings.Contains(original.log.String(), "shutting down") {
				t.Errorf("the clone is named %s, and the original logged:\n%s", name, &original.log)
			}
			clone.wantRemaining(t, 1, 599)
			original.wantRemaining(t, 1, 598)
		})
	}
}
