package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/client"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// A place has the addresses of a node, and its namespace or "".
type place struct {
	grpc, admin, peer, gossip string
	http                      string // "": any free port
	namespace                 string
}

// A Node is a node of a Fleet, running or not.
type Node struct {
	Name   string
	Zone   string // "": none
	Binary string // of sluice, for its next start; at first Config.Binary
	place  place
	fleet  *Fleet

	answers atomic.Bool      // it runs, and is neither paused nor cut off
	cutOff  atomic.Bool      // by CutPeers, also while it doesn't run
	program *process.Program // nil: it never ran
	spent   time.Duration    // processor time of its former processes
	admin   *grpc.ClientConn
}

// Address is where the node answers gateways.
func (n *Node) Address() string { return n.place.grpc }

// HTTPAddress is where the node answers gateways over HTTP, unless Config.Env names another address.
// It is "" with Config.Network.
func (n *Node) HTTPAddress() string { return n.place.http }

// AdminAddress is where the node answers operators, by gRPC and by HTTP.
func (n *Node) AdminAddress() string { return n.place.admin }

// Admin is the operators' service of the node.
func (n *Node) Admin() adminv1.AdminServiceClient {
	return adminv1.NewAdminServiceClient(n.admin)
}

// Answers reports whether the node runs and was not paused or cut off.
func (n *Node) Answers() bool { return n.answers.Load() }

// Runs reports whether the node has a process, even one that is paused or cut off.
func (n *Node) Runs() bool { return !n.ended() }

// LogFile is where what the node writes is kept.
func (n *Node) LogFile() string { return filepath.Join(n.fleet.config.Dir, n.Name+".log") }

// DataDir is where the node keeps its counts, if Config.Kept says so.
func (n *Node) DataDir() string { return filepath.Join(n.fleet.config.Dir, n.Name+".data") }

// Start starts the node, and returns when it serves, or refuses calls because it sees too few members. It may not hold its
// partitions yet: see Fleet.Settle.
func (n *Node) Start(ctx context.Context) error {
	if err := n.launch(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, n.fleet.config.Ready)
	defer cancel()
	for {
		ask, cancel := context.WithTimeout(ctx, time.Second)
		state, err := n.state(ask)
		cancel()
		if state == adminv1.NodeState_NODE_STATE_SERVING || state == adminv1.NodeState_NODE_STATE_REFUSING {
			n.answers.Store(!n.cutOff.Load())
			return nil
		}
		select {
		case <-n.program.Done:
			return fmt.Errorf("%s ended as it started: %w; see %s", n.Name, n.program.Exit(), n.LogFile())
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready after %v: %v: %w", n.Name, n.fleet.config.Ready, state, errors.Join(err, ctx.Err()))
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// AcceptCounts runs `sluice usage accept` against the node.
func (n *Node) AcceptCounts(ctx context.Context) error { return n.operate(ctx, "usage", "accept") }

// Admit runs `sluice admit` against the node.
func (n *Node) Admit(ctx context.Context, release string) error {
	return n.operate(ctx, "admit", release)
}

func (n *Node) operate(ctx context.Context, command ...string) error {
	_, err := process.Output(exec.CommandContext(ctx, n.Binary, append(command, "--admin", n.place.admin, n.adminTokenFlag())...))
	return err
}

// QuickReconnect lets a connection find a node soon after that has started.
var QuickReconnect = grpc.WithConnectParams(grpc.ConnectParams{
	Backoff: backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1.5, MaxDelay: 200 * time.Millisecond}, MinConnectTimeout: time.Second,
})

// dialAdmin returns a connection to a node's port for operators. It does not wait for the node, which may start later.
func dialAdmin(address string) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithPerRPCCredentials(client.Token(func() string { return adminToken })),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64<<20)), QuickReconnect)
}

// launch starts the process.
func (n *Node) launch() error {
	if !n.ended() {
		return fmt.Errorf("%s runs already", n.Name)
	}
	var line []string
	network := n.fleet.config.Network
	if network != nil {
		if err := network.move(&n.place); err != nil {
			return err
		}
		line = []string{"ip", "netns", "exec", n.place.namespace} // ip replaces itself by the node, so that its process id is the node's
	}
	line = slices.Concat(line, n.fleet.config.Wrapper, []string{n.Binary}, n.args())
	host, _, _ := net.SplitHostPort(n.place.grpc)
	// In the environment, so that Config.Env can name another address.
	env := append(os.Environ(), "SLUICE_HTTP="+cmp.Or(n.place.http, net.JoinHostPort(host, "0")))
	program, err := process.Launch(line, append(env, n.fleet.config.Env...), n.LogFile())
	if err != nil {
		return fmt.Errorf("%s: %w", n.Name, err)
	}
	if n.program != nil {
		n.spent += n.program.CPU()
	}
	n.program = program
	if network != nil {
		go network.list(n.PeerAddress(), program.Done)
	}
	return nil
}

func (n *Node) args() []string {
	c := n.fleet.config
	args := []string{
		"serve", "--name", n.Name, "--grpc", n.place.grpc, "--admin", n.place.admin,
		"--peer", n.place.peer, "--gossip", n.place.gossip,
		"--policy", filepath.Join(n.policyDir(), policyFile), "--key-file", filepath.Join(c.Dir, keyFile), "--log-format", "json",
	}
	args = append(args, n.joinArgs()...)
	if c.Network != nil {
		args = append(args, n.adminTokenFlag())
	}
	if c.Kept {
		args = append(args, "--data-dir", n.DataDir())
	}
	if n.Zone != "" {
		args = append(args, "--zone", n.Zone)
	}
	if c.MaxKeys > 0 {
		args = append(args, "--max-keys", strconv.Itoa(c.MaxKeys))
	}
	if c.MinMembers > 0 {
		args = append(args, "--min-members", strconv.Itoa(c.MinMembers))
	}
	return args
}

// joinArgs returns the flags by which the node finds the others.
func (n *Node) joinArgs() []string {
	if n.fleet.config.Network != nil {
		return []string{"--join", nodesName + ":7946"}
	}
	var seeds []string
	for _, other := range n.fleet.Nodes {
		if other != n {
			seeds = append(seeds, other.place.gossip)
		}
	}
	if len(seeds) == 0 {
		return nil
	}
	return []string{"--join", strings.Join(seeds, ","), "--bootstrap-after", "1s"}
}

// cpu is the processor time that the node has had.
func (n *Node) cpu() time.Duration {
	if n.program == nil {
		return 0
	}
	return n.spent + n.program.CPU()
}

// PID is the id of the node's process.
func (n *Node) PID() int { return n.program.PID() }

// state returns the state that the node reports of itself.
func (n *Node) state(ctx context.Context) (adminv1.NodeState, error) {
	resp, err := n.Admin().Members(ctx, &adminv1.MembersRequest{}, grpc.WaitForReady(true))
	if err != nil {
		return 0, err
	}
	for _, m := range resp.GetMembers() {
		if m.GetName() == n.Name {
			return m.GetState(), nil
		}
	}
	return 0, errors.New("it does not list itself")
}

func (n *Node) ended() bool { return n.program == nil || n.program.Ended() }

// Stop asks the node to leave the cluster, and waits until its process has ended. It returns an error if the process failed.
func (n *Node) Stop(ctx context.Context) error {
	n.answers.Store(false)
	if err := n.signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-n.program.Done:
		if err := n.program.Exit(); err != nil {
			return fmt.Errorf("%s, asked to leave: %w; see %s", n.Name, err, n.LogFile())
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s, asked to leave, has not: %w", n.Name, ctx.Err())
	}
}

// Kill ends the node at once, and waits until its process has ended. If the node does not run, Kill does nothing.
func (n *Node) Kill() error {
	n.answers.Store(false)
	if n.ended() {
		return nil
	}
	if err := n.signal(syscall.SIGKILL); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-n.program.Done
	return nil
}

// Pause keeps the node from running until Resume. It returns when the node has stopped.
func (n *Node) Pause() error {
	n.answers.Store(false)
	return n.suspend()
}

// Stall keeps the node from running until wait has returned. Unlike with Pause, the node still
// counts as answering, because it is only slow.
func (n *Node) Stall(wait func()) error {
	if err := n.suspend(); err != nil {
		return err
	}
	wait()
	return n.signal(syscall.SIGCONT)
}

func (n *Node) suspend() error {
	if err := n.signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return process.AwaitStopped(n.PID())
}

// Resume lets a paused node run on.
func (n *Node) Resume() error {
	if err := n.signal(syscall.SIGCONT); err != nil {
		return err
	}
	n.answers.Store(true)
	return nil
}

func (n *Node) signal(s os.Signal) error {
	if n.program == nil {
		return fmt.Errorf("%s does not run", n.Name)
	}
	if err := n.program.Signal(s); err != nil {
		return fmt.Errorf("%s: %w", n.Name, err)
	}
	return nil
}
