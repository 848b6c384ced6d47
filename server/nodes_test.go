package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/rpc"
)

const clusterPolicy = `
tiers:
  ten: {windows: [{limit: 10, per: 10m}], concurrent: 3}
`

// nodes is a cluster in this process, on the network of its test.
type nodes struct {
	t     *testing.T
	seeds []string
	min   int
	by    map[string]*member
	ahead atomic.Int64 // of all clocks, in nanoseconds

	partitions int
}

type member struct {
	*server.Node
	t    *testing.T
	conn *grpc.ClientConn
	rpc  sluicev1.RateLimiterServiceClient

	policyFile string
}

func newNodes(t *testing.T) *nodes {
	shorttest.Skip(t)
	c := &nodes{t: t, by: make(map[string]*member), partitions: partitions}
	t.Cleanup(func() {
		var all sync.WaitGroup
		for name := range c.by {
			m := c.by[name]
			all.Go(m.kill)
		}
		all.Wait()
	})
	return c
}

// secret differs between tests, as Label does: a node may get the port of one that has ended, and the old neighbours of that
// one, in a test that runs beside, must not take it for theirs.
func (c *nodes) secret() []byte { return []byte("the secret of " + c.t.Name()) }

func (m *member) end(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
	defer cancel()
	if err := m.Shutdown(ctx); err != nil {
		t.Errorf("shutdown: %v", err)
	}
	m.conn.Close()
}

// kill ends a node that hands nothing over and says no good-bye, which would take seconds.
func (m *member) kill() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	// Both return the error of ctx. Shutdown alone would announce a drain, and others might hear that.
	if c := m.Cluster(); c != nil {
		_ = c.Close(ctx)
	}
	_ = m.Shutdown(ctx)
	m.conn.Close()
}

// kill ends a node at once, and doesn't wait until the others notice.
func (c *nodes) kill(name string) {
	c.by[name].kill()
	delete(c.by, name)
}

// start starts a node that joins the others, and waits until the cluster has settled.
func (c *nodes) start(name string, change ...func(*server.Config)) *member {
	c.t.Helper()
	m := c.launch(name, change...)
	c.settle()
	return m
}

// launch starts a node that joins the others, and does not wait.
func (c *nodes) launch(name string, change ...func(*server.Config)) *member {
	c.t.Helper()
	p, err := policy.Parse([]byte(clusterPolicy))
	if err != nil {
		c.t.Fatal(err)
	}
	config := server.Config{
		GRPC: "127.0.0.1:0", Policy: p, Secret: c.secret(), MaxKeys: 100_000, Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Cluster: &cluster.Config{Name: name, Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0", Join: c.seeds, MinMembers: c.min, Label: c.t.Name()},
	}
	clock := rpc.NewClock()
	config.Clock = func() (limiter.Instant, time.Time) {
		now, wall := clock()
		return now.Add(time.Duration(c.ahead.Load())), wall
	}
	server.SetPartitions(&config, c.partitions)
	for _, f := range change {
		f(&config)
	}
	node := startNode(c.t, config)
	conn := dialGRPC(c.t, node.Addr())
	m := &member{node, c.t, conn, sluicev1.NewRateLimiterServiceClient(conn), config.PolicyFile}
	c.by[name] = m
	if node.Cluster() != nil {
		c.seeds = append(c.seeds, node.Cluster().GossipAddr())
	}
	return m
}

// withPolicyFile gives each node a policy file of its own with this text, which loadPolicy can replace.
func withPolicyFile(t *testing.T, text string) func(*server.Config) {
	return func(c *server.Config) {
		c.PolicyFile = filepath.Join(t.TempDir(), "policy.yaml")
		write(t, c.PolicyFile, text)
	}
}

// loadPolicy replaces the node's policy file in one step, and reloads it as SIGHUP does.
func (m *member) loadPolicy(text string) {
	m.t.Helper()
	next, err := os.CreateTemp(filepath.Dir(m.policyFile), "next")
	if err == nil {
		_, err = next.WriteString(text)
		err = errors.Join(err, next.Close(), os.Rename(next.Name(), m.policyFile))
	}
	if err != nil {
		m.t.Error(err)
	}
	m.ReloadPolicy()
}

// pass advances the nodes' clocks by d, and waits until the nodes have recovered. To them it looks like a pause of the
// process.
func (c *nodes) pass(d time.Duration) {
	c.t.Helper()
	c.ahead.Add(int64(d))
	for _, m := range c.by {
		testwait.Until(c.t, "a node decides again", func() bool {
			_, err := m.rpc.Check(c.t.Context(), &sluicev1.CheckRequest{Key: "other", Tier: "ten"})
			return err == nil
		})
	}
	c.settle()
}

// stop shuts a node down in good order.
func (c *nodes) stop(name string) {
	c.t.Helper()
	m := c.by[name]
	delete(c.by, name)
	m.end(c.t)
	c.settle()
}

// settle waits until all nodes agree, and every partition is held by its owner and has a copy.
func (c *nodes) settle() {
	c.t.Helper()
	testwait.NoError(c.t, "the cluster settles", func() error {
		views, held := make(map[uint64]bool), 0
		for name, m := range c.by {
			s := m.Cluster().Reporter().Status()
			views[s.View] = true
			held += s.Held
			if s.Members != len(c.by) || s.Held != s.Owned || s.Waiting > 0 || s.Unsent > 0 || len(c.by) > 1 && s.Uncopied > 0 || s.State != peer.Serving {
				return fmt.Errorf("the status of %s is %+v", name, s)
			}
		}
		if len(views) != 1 || held != c.partitions {
			return fmt.Errorf("there are %d views, and %d partitions are held", len(views), held)
		}
		return nil
	})
}

// any returns the node with index i in the order of names. i may exceed the number of nodes.
func (c *nodes) any(i int) *member {
	var names []string
	for name := range c.by {
		names = append(names, name)
	}
	slices.Sort(names)
	return c.by[names[i%len(names)]]
}

func (m *member) check(t *testing.T, key string) *sluicev1.Decision {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
	defer cancel()
	resp, err := m.rpc.Check(ctx, &sluicev1.CheckRequest{Key: key, Tier: "ten"})
	if err != nil {
		t.Fatalf("%s: %v", key, err)
	}
	return resp.Decision
}

func key(i int) string { return fmt.Sprintf("key-%04d", i) }
