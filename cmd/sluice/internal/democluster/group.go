package democluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/demo"
	"github.com/overten/sluice/cmd/sluice/internal/job"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

const (
	startTimeout   = time.Minute
	demoHealthPoll = 100 * time.Millisecond
)

// A Group runs the demo's nodes as `sluice serve` processes.
type Group struct {
	nodes   Nodes
	program string
	Dir     string // temporary, for the policy and the logs

	ctx     context.Context // ends at stop, which kills the nodes
	cancel  context.CancelFunc
	running sync.WaitGroup
	exits   chan nodeExit // has room for every node
}

// A nodeExit says that a node's process has ended, and why.
type nodeExit struct {
	node  *Node
	cause string
}

// Start starts the nodes and waits until their cluster is healthy. ctx only limits that
// wait: the nodes run until stop. After an error, no process or file is left.
func Start(ctx context.Context, nodes Nodes) (*Group, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "sluice-demo-")
	if err != nil {
		return nil, fmt.Errorf("cannot create a directory for the nodes' policy and logs: %w", err)
	}
	g := &Group{nodes: nodes, program: program, Dir: dir, exits: make(chan nodeExit, len(nodes))}
	g.ctx, g.cancel = context.WithCancel(context.WithoutCancel(ctx))
	if err := g.start(ctx); err != nil {
		g.Stop()
		return nil, err
	}
	return g, nil
}

func (g *Group) start(ctx context.Context) error {
	if err := demo.WritePolicy(g.policyPath()); err != nil {
		return err
	}
	for _, node := range g.nodes {
		if err := g.launch(node); err != nil {
			return fmt.Errorf("%s cannot start: %w", node.Name, err)
		}
	}
	return g.awaitHealthy(ctx)
}

// Stop kills the nodes, waits for them, and removes their files. A graceful shutdown would gain
// nothing, because no node stays to take over the counts.
func (g *Group) Stop() {
	g.cancel()
	g.running.Wait()
	_ = os.RemoveAll(g.Dir)
}

func (g *Group) policyPath() string { return filepath.Join(g.Dir, "policy.yaml") }

// launch starts a process for node. When the process ends, g.exits gets the cause.
func (g *Group) launch(node *Node) error {
	logFile, err := os.OpenFile(filepath.Join(g.Dir, node.Name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer logFile.Close()
	command := exec.Command(g.program, "serve", "--name", node.Name,
		"--grpc", node.GRPC, "--http", node.HTTP, "--admin", node.Admin, "--peer", node.Peer, "--gossip", node.Gossip,
		"--join", g.nodes.List(gossipOf), "--policy", g.policyPath(), "--max-keys", "100000",
		"--label", filepath.Base(g.Dir)) // so that the nodes never join another local cluster
	command.Env = slices.DeleteFunc(os.Environ(), configuresNode)
	command.Stdout, command.Stderr = logFile, logFile
	j, err := job.Start(command, false)
	if err != nil {
		return err
	}
	node.PID = command.Process.Pid
	g.running.Go(func() {
		err := j.Wait(g.ctx, 0, io.Discard)
		g.exits <- nodeExit{node, exitCause(err, logFile.Name())}
	})
	return nil
}

// configuresNode reports whether an entry of the environment would change what a node does.
func configuresNode(entry string) bool {
	entry = strings.ToUpper(entry) // names are case-insensitive on Windows
	return strings.HasPrefix(entry, "SLUICE_") || strings.HasPrefix(entry, "OTEL_") || strings.HasPrefix(entry, "NOTIFY_SOCKET=")
}

// exitCause describes how a node's process ended. If the node failed, that is its own error
// message, which is the last line of its log.
func exitCause(err error, logPath string) string {
	if err == nil {
		return "clean shutdown"
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == cli.ExitFailed {
		log, _ := os.ReadFile(logPath)
		text := strings.TrimSpace(string(log))
		if message, ok := strings.CutPrefix(text[strings.LastIndexByte(text, '\n')+1:], "sluice: "); ok {
			return message
		}
	}
	return err.Error()
}

// awaitHealthy waits until `sluice status --members 3` would succeed, which requires a replica of
// every partition. It returns an error as soon as a node exits.
func (g *Group) awaitHealthy(ctx context.Context) error {
	conn, err := grpc.NewClient(g.nodes[0].Admin, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	problem := g.nodes[0].Name + " doesn't respond"
	for {
		if resp, err := adminv1.NewAdminServiceClient(conn).Members(ctx, new(adminv1.MembersRequest)); err == nil {
			report := health.Of(resp, len(g.nodes))
			if report.Healthy() {
				return nil
			}
			problem = report.Problems[0]
		}
		select {
		case exit := <-g.exits:
			return fmt.Errorf("%s cannot start: %s", exit.node.Name, exit.cause)
		case <-ctx.Done():
			return fmt.Errorf("the cluster is not healthy after %s: %s", health.Wait(startTimeout), problem)
		case <-time.After(demoHealthPoll):
			conn.ResetConnectBackoff() // the node may have opened its port by now
		}
	}
}

// KeepRunning restarts each node delay after it has exited, and reports both events on out. It
// works in the background until ctx ends or the group is stopped.
func (g *Group) KeepRunning(ctx context.Context, out io.Writer, delay time.Duration) {
	due := make(chan *Node, len(g.nodes))
	g.running.Go(func() {
		for {
			select {
			case <-g.ctx.Done():
				return
			case exit := <-g.exits:
				if ctx.Err() != nil || g.ctx.Err() != nil { // Ctrl-C reaches the nodes too
					return
				}
				fmt.Fprintf(out, "%s exited (%s). The demo restarts it in %s.\n", exit.node.Name, exit.cause, health.Wait(delay))
				time.AfterFunc(delay, func() { due <- exit.node })
			case node := <-due:
				if err := g.launch(node); err != nil {
					g.exits <- nodeExit{node, err.Error()}
					continue
				}
				fmt.Fprintf(out, "%s restarted with PID %d. It starts empty, and gets its counts from the other nodes.\n", node.Name, node.PID)
			}
		}
	})
}
