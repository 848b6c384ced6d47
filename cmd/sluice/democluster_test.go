package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/admincmd"
	"github.com/overten/sluice/cmd/sluice/internal/callcmd"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/cmd/sluice/internal/demo"
	"github.com/overten/sluice/cmd/sluice/internal/democluster"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// clusterDemo is `sluice demo --cluster` as a process on free ports.
type clusterDemo struct {
	t       *testing.T
	cmd     *exec.Cmd
	output  *testlog.Log
	tempDir string
	nodes   democluster.Nodes // as its table lists them
}

func startClusterDemo(t *testing.T, env ...string) *clusterDemo {
	t.Helper()
	d := &clusterDemo{t: t, output: new(testlog.Log), tempDir: t.TempDir()}
	d.cmd = process(t, "demo", "--cluster", "--listen", cli.AnyPort, "--grpc", cli.AnyPort, "--admin", cli.AnyPort)
	d.cmd.Env = slices.Concat(d.cmd.Env, env, []string{"TMPDIR=" + d.tempDir})
	d.cmd.Stdout, d.cmd.Stderr = d.output, d.output
	d.cmd.Cancel = func() error { return d.cmd.Process.Signal(syscall.SIGTERM) }
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = d.cmd.Wait()
		if t.Failed() {
			t.Logf("the demo printed:\n%s", d.output)
		}
	})
	d.output.Await(t, "Press Ctrl-C to stop the demo.")
	for _, row := range regexp.MustCompile(`(?m)^  (node-\d) +(\d+) +(\S+) +(\S+) +(\S+)$`).FindAllStringSubmatch(d.output.String(), -1) {
		pid, _ := strconv.Atoi(row[2])
		d.nodes = append(d.nodes, &democluster.Node{Name: row[1], PID: pid, GRPC: row[3], HTTP: row[4], Admin: row[5]})
	}
	if len(d.nodes) != 3 {
		t.Fatalf("the table has %d nodes", len(d.nodes))
	}
	return d
}

// step runs the command of a numbered step in the demo's instructions, and decodes its output.
func (d *clusterDemo) step(number int, result any) {
	d.t.Helper()
	line := regexp.MustCompile(fmt.Sprintf(`(?m)^%d\. .*\n +sluice (.*)$`, number)).FindStringSubmatch(d.output.String())
	if line == nil {
		d.t.Fatalf("step %d has no command", number)
	}
	_, stdout, stderr := command(d.t, "", append(strings.Fields(line[1]), "-o", "json")...)
	if err := json.Unmarshal([]byte(stdout), result); err != nil {
		d.t.Fatalf("%s: %v: %s%s", line[1], err, stdout, stderr)
	}
}

// stop sends s to the demo, and checks that it exits cleanly and leaves nothing behind.
func (d *clusterDemo) stop(s syscall.Signal) {
	d.t.Helper()
	signalTo(d.t, d.cmd, s)
	if err := d.cmd.Wait(); err != nil {
		d.t.Errorf("after %v: %v", s, err)
	}
	expectNothingLeft(d.t, d.nodes, d.tempDir)
}

func expectNothingLeft(t *testing.T, nodes democluster.Nodes, tempDir string) {
	t.Helper()
	for _, node := range nodes {
		if err := signalNode(node, 0); !errors.Is(err, os.ErrProcessDone) {
			t.Errorf("%s still runs as process %d: %v", node.Name, node.PID, err)
		}
	}
	if files, err := os.ReadDir(tempDir); err != nil || len(files) > 0 {
		t.Errorf("temporary files are left: %v, %v", files, err)
	}
}

func signalNode(node *democluster.Node, s syscall.Signal) error {
	p, err := os.FindProcess(node.PID)
	if err != nil {
		return err
	}
	defer p.Release()
	return p.Signal(s)
}

// awaitReplicated waits until three nodes are healthy, and replicas have confirmed every change.
func awaitReplicated(t *testing.T, nodes democluster.Nodes) {
	t.Helper()
	testwait.NoError(t, "the replicas have all counts", func() error {
		code, stdout, stderr := command(t, "", "status", "--members", "3", "--admin", nodes.List(democluster.AdminOf), "-o", "json")
		var status admincmd.StatusJSON
		if err := json.Unmarshal([]byte(stdout), &status); err != nil || code != 0 {
			return errors.New(stdout + stderr)
		}
		var keys uint64
		for _, member := range status.Members {
			if member.CopyLagMS > 0 {
				return fmt.Errorf("the replicas of %s lag", member.Name)
			}
			keys += member.Keys
		}
		if keys != 2 {
			return fmt.Errorf("the key is on %d nodes", keys)
		}
		return nil
	})
}

// The test follows the printed instructions. Each of the variables would break a node.
func TestClusterDemoKeepsCountsWhenTheLeaderIsKilled(t *testing.T) {
	t.Parallel()
	d := startClusterDemo(t, "SLUICE_MIN_MEMBERS=5", "SLUICE_KEY_FILE=missing")
	var status admincmd.StatusJSON
	if d.step(5, &status); !status.Healthy || len(status.Members) != 3 {
		t.Fatalf("the demo is ready with %d nodes and the problems %q", len(status.Members), status.Problems)
	}
	var decision callcmd.DecisionJSON
	if d.step(1, &decision); decision.Remaining != 600 {
		t.Fatalf("before the kill: %+v", decision)
	}
	awaitReplicated(t, d.nodes)

	var before, after admincmd.KeyJSON
	d.step(2, &before)
	leader := d.nodes[slices.IndexFunc(d.nodes, func(node *democluster.Node) bool { return node.Name == before.Holder })]
	if err := signalNode(leader, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	d.output.Await(t, leader.Name+" exited (signal: killed). The demo restarts it in 30s.")

	if d.step(4, &decision); !decision.Allowed || decision.Remaining != 599 {
		t.Errorf("after the kill: %+v", decision)
	}
	if d.step(2, &after); after.Holder == before.Holder {
		t.Errorf("%s is still the leader", after.Holder)
	}
	api := demoRun{gateway: regexp.MustCompile(`(http://\S+)/verify`).FindStringSubmatch(d.output.String())[1]}
	res := api.get(t, http.MethodGet, "/verify", demo.KeyDaily, "")
	res.Body.Close()
	if remaining := number(t, res, "X-RateLimit-Remaining"); remaining != 598 {
		t.Errorf("the gateway reports %d remaining", remaining)
	}
	d.stop(syscall.SIGTERM)
}

func TestClusterDemoStopsWithItsTerminal(t *testing.T) {
	t.Parallel()
	d := startClusterDemo(t)
	d.stop(syscall.SIGHUP)
	if strings.Contains(d.output.String(), "exited") {
		t.Error("the demo reports the nodes that it stopped")
	}
}

// planTestNodes returns nodes on free ports, and the directory for their temporary files.
func planTestNodes(t *testing.T) (nodes democluster.Nodes, tempDir string) {
	t.Helper()
	tempDir = t.TempDir()
	t.Setenv("TMPDIR", tempDir)
	t.Setenv(asSluice, "1")
	for i := range democluster.Size {
		nodes = append(nodes, &democluster.Node{
			Name: fmt.Sprint("node-", i+1), GRPC: clitest.UnusedAddress(t), HTTP: clitest.UnusedAddress(t),
			Admin: clitest.UnusedAddress(t), Peer: clitest.UnusedAddress(t), Gossip: clitest.UnusedAddress(t),
		})
	}
	return nodes, tempDir
}

func TestClusterDemoRestartsANode(t *testing.T) {
	shorttest.Skip(t)
	nodes, tempDir := planTestNodes(t)
	group, err := democluster.Start(t.Context(), nodes)
	if err != nil {
		t.Fatal(err)
	}
	defer group.Stop()
	command(t, "", "check", "--key", demo.KeyDaily, "--cost", "400", "--addr", nodes[0].GRPC)
	awaitReplicated(t, nodes)
	if err := signalNode(nodes[0], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	output := new(testlog.Log)
	group.KeepRunning(t.Context(), output, 0)
	output.Await(t, "node-1 restarted with PID ")
	awaitReplicated(t, nodes)
	if _, stdout, stderr := command(t, "", "check", "--key", demo.KeyDaily, "--addr", nodes[0].GRPC); !strings.Contains(stdout, "599 of 1000") {
		t.Errorf("the restarted node responds: %s%s", stdout, stderr)
	}
	group.Stop()
	expectNothingLeft(t, nodes, tempDir)
}

func TestClusterDemoStopsAllNodesIfOneCannotStart(t *testing.T) {
	nodes, tempDir := planTestNodes(t)
	nodes[2].HTTP = clitest.TakenAddress(t)
	group, err := democluster.Start(t.Context(), nodes)
	if err == nil {
		group.Stop()
		t.Fatal("the nodes started")
	}
	for _, want := range []string{"node-3 cannot start", nodes[2].HTTP, "Stop that program"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q lacks %q", err, want)
		}
	}
	expectNothingLeft(t, nodes, tempDir)
}

func TestClusterDemoStopsAllNodesIfInterruptedAtStart(t *testing.T) {
	nodes, tempDir := planTestNodes(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if group, err := democluster.Start(ctx, nodes); err == nil {
		group.Stop()
		t.Fatal("the nodes started")
	}
	expectNothingLeft(t, nodes, tempDir)
}

func TestClusterDemoRejectsAddresses(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]string{
		"--grpc=0.0.0.0:0":                  "--grpc: with --cluster, this must be an address on 127.0.0.1",
		"--admin=":                          "--admin: with --cluster, this must be an address on 127.0.0.1",
		"--grpc=" + clitest.TakenAddress(t): "run: sluice demo --cluster --listen=127.0.0.1:0 --grpc=127.0.0.1:0 --admin=127.0.0.1:0",
	} {
		code, _, stderr := command(t, "", "demo", "--cluster", "--listen", cli.AnyPort, "--grpc", cli.AnyPort, "--admin", cli.AnyPort, flag)
		if code != cli.ExitFailed || !strings.Contains(stderr, want) {
			t.Errorf("%s: %d %s", flag, code, stderr)
		}
	}
}
