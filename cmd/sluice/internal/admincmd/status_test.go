package admincmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/internal/testkit/memnet"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func TestStatusHealthy(t *testing.T) {
	addr := clitest.ThreeNodes().Serve(t)
	code, out, stderr := command(t, "", "status", "--admin", addr)
	if code != 0 || stderr != "" {
		t.Errorf("exit code %d, %s", code, stderr)
	}
	golden(t, "status_healthy.txt", out)
	code, out, _ = command(t, "", "status", "--admin", addr, "-o", "json")
	if code != 0 || !json.Valid([]byte(out)) {
		t.Errorf("exit code %d", code)
	}
	golden(t, "status_healthy.json", out)
}

func TestStatusShowsZones(t *testing.T) {
	o := clitest.ThreeNodes()
	o.Nodes[0].Zone, o.Nodes[1].Zone = "west", "east"
	o.Nodes[0].Former = []peer.Former{{Name: "node-d", Zone: "west"}}
	addr := o.Serve(t)
	code, out, _ := command(t, "", "status", "--admin", addr, "--members", "3")
	for _, want := range []string{
		"\n  note: zones don't protect the counts until every node has one. Set --zone on node-b\n",
		"\n\nZone east: node-a\nZone west: node-c, node-d (down)\nNo zone: node-b\n\n",
	} {
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("exit code %d, want %q in\n%s", code, want, out)
		}
	}
	if _, out, _ = command(t, "", "status", "--admin", addr, "-o", "json"); strings.Count(out, `"zone": "west"`) != 2 {
		t.Errorf("got %s", out)
	}
}

// A single node is healthy without copies, as no other node could have them.
func TestStatusAlone(t *testing.T) {
	alone := clitest.Node(0)
	alone.Members, alone.Owned, alone.Held, alone.Uncopied, alone.Copies = 1, 1021, 1021, 1021, 0
	code, out, _ := command(t, "", "status", "--admin", (&clitest.Cluster{Nodes: []clitest.Member{alone}}).Serve(t))
	if code != 0 {
		t.Errorf("exit code %d", code)
	}
	golden(t, "status_alone.txt", out)
}

// The output lists all problems, and a single one is enough for the exit code.
func TestStatusNotHealthy(t *testing.T) {
	o := clitest.ThreeNodes()
	for i := range o.Nodes {
		switch m := &o.Nodes[i]; m.Name {
		case "node-a":
			m.State, m.Held, m.Uncopied, m.Unsent = peer.Draining, 200, 7, 1
		case "node-b":
			m.View, m.Policy, m.Waiting = 0x1122aabb00000000, "deadbeef00000000", 12
		case "node-c":
			*m = clitest.Member{Name: "node-c", GRPC: "10.0.0.3:7070", Err: errors.New("connection refused")}
		}
	}
	addr := o.Serve(t)
	code, out, _ := command(t, "", "status", "--admin", addr)
	if code != exitUnhealthy {
		t.Errorf("exit code %d, want %d", code, exitUnhealthy)
	}
	golden(t, "status_unhealthy.txt", out)

	for name, spoil := range map[string]func(*peer.NodeStatus){
		"2 partitions are not held by any node":                                   func(m *peer.NodeStatus) { m.Held -= 2 },
		"1 partition is held by two nodes":                                        func(m *peer.NodeStatus) { m.Held++ },
		"node-a is refusing calls because it sees fewer nodes than --min-members": func(m *peer.NodeStatus) { m.State = peer.Refusing },
		"Their views are none (node-a), 8f21c0de (node-b, node":                   func(m *peer.NodeStatus) { m.View = 0 },
		"node-a holds 1 partition without a replica":                              func(m *peer.NodeStatus) { m.Uncopied = 1 },
		"node-a has not yet handed over the counts of 2 partitions":               func(m *peer.NodeStatus) { m.Unsent = 2 },
		"node-a can't make decisions for 3":                                       func(m *peer.NodeStatus) { m.Waiting = 3 },
		"nodes have different policies: 11111111 (node-a), 00c0ffee (node-b":      func(m *peer.NodeStatus) { m.Policy = "1111111122222222" },
	} {
		o := clitest.ThreeNodes()
		spoil(&o.Nodes[1].NodeStatus)
		code, out, _ := command(t, "", "status", "--admin", o.Serve(t), "-o", "json")
		var s StatusJSON
		if err := json.Unmarshal([]byte(out), &s); err != nil || code != exitUnhealthy || s.Healthy || len(s.Problems) != 1 || !strings.Contains(s.Problems[0], name) {
			t.Errorf("%s: exit code %d, problems %q, %v", name, code, s.Problems, err)
		}
	}
}

func TestStatusJSONHasCodes(t *testing.T) {
	o := clitest.ThreeNodes()
	m := &o.Nodes[1]
	m.ProblemDetails = []diagnosis.Message{{Code: "of_a_later_release", Text: "own"}, {Code: "feed_stopped", Text: "reported", Gateway: "web:80"}}
	m.NoteDetails = []diagnosis.Message{diagnosis.NoDataDir.Message("noted")}
	m.Problems, m.Notes = diagnosis.Texts(m.ProblemDetails), diagnosis.Texts(m.NoteDetails)
	_, out, _ := command(t, "", "status", "--admin", o.Serve(t), "-o", "json")
	var compact bytes.Buffer
	if err := json.Compact(&compact, []byte(out)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`"problems":["node-a: own","reported"]`,
		`"problem_details":[{"code":"of_a_later_release","text":"node-a: own"},{"code":"feed_stopped","text":"reported","gateway":"web:80"}]`,
		`"note_details":[{"code":"no_data_dir","text":"node-a: noted"}]`,
		`"problems":["own"],"problem_details":[{"code":"of_a_later_release","text":"own"}]`,
	} {
		if !strings.Contains(compact.String(), want) {
			t.Errorf("%s is missing from %s", want, &compact)
		}
	}
}

// If one of several nodes is down, hangs or has no port for operators at that address, the command asks the next.
func TestStatusAsksTheNextNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		admin, hanging, otherPort := clitest.ThreeNodes().ServeOn(t, clitest.ListenOn(t, network)), clitest.ListenOn(t, network), clitest.ListenOn(t, network)
		other := grpc.NewServer()
		go other.Serve(otherPort)
		defer other.Stop()
		for first, delay := range map[string]time.Duration{"127.0.0.1:1": 0, hanging.Addr().String(): 2 * time.Second, otherPort.Addr().String(): 0} {
			began := time.Now()
			code, out, stderr := commandOn(t, network, "status", "--timeout", "4s", "--admin", first+","+admin)
			if took := time.Since(began); code != 0 || !strings.Contains(out, "healthy") || took != delay {
				t.Errorf("%s: exit code %d after %v, want 0 after %v: %q %q", first, code, took, delay, out, stderr)
			}
		}
		code, _, stderr := commandOn(t, network, "status", "--admin", "127.0.0.1:1, 127.0.0.1:2")
		if code != ExitUnreachable || !strings.Contains(stderr, "127.0.0.1:1 is unreachable") || !strings.Contains(stderr, "127.0.0.1:2 is unreachable") {
			t.Errorf("%d %q", code, stderr)
		}
	})
}

// watch runs `sluice status --watch` until the cluster is asked the given time, for which
// it is interrupted.
func watch(t *testing.T, o *clitest.Cluster, times int64, output string) (stdout, stderr string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	before := o.OnAsked
	o.OnAsked = func(n int64) {
		if n == times {
			cancel()
		}
		if before != nil {
			before(n)
		}
	}
	var out, errOut bytes.Buffer
	root := newRoot()
	root.SetOut(&out)
	root.SetErr(&errOut)
	if code := cli.Run(ctx, root, []string{"status", "--watch", "--every", "1ms", "-o", output, "--admin", o.Serve(t)}); code != 0 {
		t.Errorf("exit code %d", code)
	}
	return out.String(), errOut.String()
}

// Watching continues until it is interrupted. If a call fails, the error is printed and the node is asked again.
func TestStatusWatch(t *testing.T) {
	out, stderr := watch(t, clitest.ThreeNodes(), 3, "json")
	if lines := strings.Split(strings.TrimSpace(out), "\n"); len(lines) != 2 || lines[0] != lines[1] || !json.Valid([]byte(lines[0])) || stderr != "" {
		t.Errorf("want two lines that are the same:\n%s%s", out, stderr)
	}
	o := clitest.ThreeNodes()
	o.OnAsked = func(n int64) {
		if n == 2 {
			panic("a bug")
		}
	}
	out, stderr = watch(t, o, 4, "text")
	if n := strings.Count(out, "3 nodes are serving"); n != 2 || strings.Count(stderr, "\n") != 1 {
		t.Errorf("%d of 2 pages:\n%s%s", n, out, stderr)
	}
	if code, _, stderr := command(t, "", "status", "--watch", "--every", "0s"); code != cli.ExitFailed || !strings.Contains(stderr, "--every") {
		t.Errorf("%d %q", code, stderr)
	}
}

// After a restart of all nodes none of them knows that a member is missing. The caller does, and says so with
// --members.
func TestStatusExpectsMembers(t *testing.T) {
	o := clitest.ThreeNodes()
	addr := o.Serve(t)
	for expected, want := range map[string]int{"2": 0, "3": 0, "4": exitUnhealthy, "-1": ExitUnreachable} {
		if code, out, stderr := command(t, "", "status", "--admin", addr, "--members", expected); code != want {
			t.Errorf("%s members: exit code %d, want %d: %s%s", expected, code, want, out, stderr)
		}
	}
	o.Nodes[0].Former = []peer.Former{{Name: "node-d", GRPC: "10.0.0.4:7070", Gone: 5 * time.Minute}, {Name: "node-e", Gone: time.Minute, Left: true}}
	code, out, _ := command(t, "", "status", "--admin", addr)
	if code != exitUnhealthy {
		t.Errorf("exit code %d though a member vanished", code)
	}
	golden(t, "status_vanished.txt", out)
	if code, out, _ := command(t, "", "status", "--admin", addr, "--members", "3"); code != 0 || !strings.Contains(out, " down ") {
		t.Errorf("exit code %d though there are as many as there should be: %s", code, out)
	}
}

// The table fits a terminal also with names as long as those in Kubernetes.
func TestStatusWrapsTextAndKeepsNamesWhole(t *testing.T) {
	o := clitest.ThreeNodes()
	for i := range o.Nodes {
		m := &o.Nodes[i]
		m.Name = "production-rate-limiter-of-europe-" + m.Name
		m.GRPC = m.Name + ".rate-limiter-peers.limits.svc.cluster.local:7070"
		m.Keys, m.CopyLag, m.Uptime = 100_000_000, 200*time.Millisecond, 99*24*time.Hour
	}
	o.Nodes[0].Policy, o.Nodes[0].Problems = "deadbeef00000000", []string{strings.Repeat("wrong ", 40)}
	_, out, _ := command(t, "", "status", "--admin", o.Serve(t))
	text, _, _ := strings.Cut(out, "\nname ")
	clitest.Fits(t, text)
	for _, m := range o.Nodes {
		clitest.WantAll(t, out, m.Name+" serving "+m.GRPC+" ")
	}
}

// A command or a line number stays on one line, wherever the problem is wrapped.
func TestProblemsKeepCommandsWhole(t *testing.T) {
	for _, whole := range []string{"sluice forget node-d", "sluice usage accept", "line 12"} {
		for n := range cli.LineWidth {
			var out strings.Builder
			cli.PrintWrapped(&out, "  - ", strings.Repeat("x", n)+" "+whole)
			if !strings.Contains(out.String(), whole) {
				t.Fatalf("%q is broken:\n%s", whole, &out)
			}
		}
	}
}

func TestStatusShowsXDS(t *testing.T) {
	s := statusOf(&adminv1.MembersResponse{Members: []*adminv1.Member{
		{Name: "a", Xds: &adminv1.XdsStatus{Connected: true, SinceMs: 300_000, Version: "7", Fingerprint: "0123456789abcdef", Mistake: "no unit"}},
		{Name: "b", Xds: &adminv1.XdsStatus{SinceMs: 4000}},
	}}, 0)
	var text strings.Builder
	s.print(&text)
	if err := (&cli.OutputFlag{Format: "json"}).Print(&text, s, nil); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"\n\nxDS of a: connected for 5m; rules 01234567, version \"7\"\nxDS of b: not connected for 4s; no rules\n",
		`"connected": true`, `"since_ms": 300000`, `"version": "7"`, `"fingerprint": "0123456789abcdef"`, `"mistake": "no unit"`,
	} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("%q is not in:\n%s", want, text.String())
		}
	}
}
