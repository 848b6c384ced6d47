package peer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
)

const childEnv = "SLUICE_TEST_PEER_CHILD"

// runAsChild makes this process a node that a test kills, if the environment says so. The node sends changes to
// node "a" at the given address, one after the other.
func runAsChild() bool {
	at := os.Getenv(childEnv)
	if at == "" {
		return false
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	t := New(Config{
		Name: "child", Listener: l, Cluster: 7, Handler: new(member), Clock: realSockets.now, Log: slog.New(slog.DiscardHandler),
	})
	t.SetBoot(5)
	t.SetPeers([]Address{{Name: "a", Addr: at}})
	fmt.Println(l.Addr())
	if err := testwait.Poll(func() error {
		if t.findNode("a").acceptedStream(replicationStream) == nil {
			return errors.New("node a has not connected")
		}
		return nil
	}); err != nil {
		panic(err)
	}
	pace := time.NewTicker(100 * time.Microsecond) // so that the outbox does not overflow
	for seq := uint64(1); ; seq++ {
		t.Send("a", &ownership.Message{Replication: &ownership.ReplicationBatch{Deltas: []ownership.Delta{
			{Partition: 1, Number: seq, Changes: limiter.Changes{Bytes: make([]byte, 1000)}},
		}}})
		<-pace.C
	}
}

// startChild starts such a process. It returns the process and its address.
func startChild(t *testing.T, at string) (cmd *exec.Cmd, addr string) {
	t.Helper()
	cmd = exec.CommandContext(context.Background(), os.Args[0])
	cmd.Env = append(os.Environ(), childEnv+"="+at)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	printed := bufio.NewScanner(out)
	if !printed.Scan() {
		t.Fatal("the child printed nothing")
	}
	return cmd, strings.TrimSpace(printed.Text())
}
