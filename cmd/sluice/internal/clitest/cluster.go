package clitest

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/admin"
)

// Cluster is a mock of a cluster, with answers that the test sets.
type Cluster struct {
	admin.Cluster // has the methods that aren't mocked here; nil unless a test calls them

	Nodes       []Member
	OnAsked     func(times int64) // if set, called when members are asked for
	asked       atomic.Int64
	Key         peer.KeyStatus
	LiveLeases  []peer.LeaseStatus
	Denied      map[string]peer.LimitedKeys
	WouldDeny   map[string]peer.LimitedKeys
	NoWouldDeny map[string]error
	Silent      map[string]error // of Limited
	Found       bool
	OnForget    func(at, former string) (known bool, err error)
	Resets      atomic.Int64
	Policy      string // "": the variable Policy
	Hasher      limiter.Hasher
	Wanted      limiter.Key // the only key that it answers for
}

// Member is what Members tells of one.
type Member struct {
	peer.NodeStatus
	Err error
}

func (o *Cluster) Members(context.Context) iter.Seq2[peer.NodeStatus, error] {
	if times := o.asked.Add(1); o.OnAsked != nil {
		o.OnAsked(times)
	}
	return func(yield func(peer.NodeStatus, error) bool) {
		for _, m := range o.Nodes {
			if !yield(m.NodeStatus, m.Err) {
				return
			}
		}
	}
}

func (o *Cluster) Inspect(_ context.Context, k limiter.Key, _ *limiter.Tier) (peer.KeyStatus, error) {
	if k != o.Wanted {
		return peer.KeyStatus{}, errors.New("nobody holds the partition")
	}
	return o.Key, nil
}

func (o *Cluster) Leases(_ context.Context, _ *limiter.Key, most int) ([]peer.LeaseStatus, bool, error) {
	return o.LiveLeases[:min(most, len(o.LiveLeases))], most < len(o.LiveLeases), nil
}

func (o *Cluster) Find(context.Context, peer.Query) (map[string][]peer.FoundKey, map[string]error) {
	return nil, o.Silent
}

func (o *Cluster) Peek(_ context.Context, checks []limiter.KeyCheck, _ time.Duration) [][]limiter.WindowState {
	return make([][]limiter.WindowState, len(checks))
}

func (o *Cluster) Limited(_ context.Context, by peer.Measure, _ int) (map[string]peer.LimitedKeys, map[string]error) {
	if by == peer.WouldDeny {
		return o.WouldDeny, o.NoWouldDeny
	}
	return o.Denied, o.Silent
}

func (o *Cluster) Reset(_ context.Context, k limiter.Key) (bool, error) {
	if k != o.Wanted {
		return false, errors.New("nobody holds the partition")
	}
	o.Resets.Add(1)
	return o.Found, nil
}

func (o *Cluster) Forget(_ context.Context, at, former string) (bool, error) {
	return o.OnForget(at, former)
}

func (o *Cluster) AwaitedDisks(context.Context) []string { return nil }

// Key is the key that a Cluster answers for.
const Key = "sk_live_abc"

// Policy is the default policy file of a Cluster.
var Policy = `
tiers:
  pro: {windows: [{limit: 10, per: 1s}, {limit: 60, per: 1m}], concurrent: 3}
  free: {windows: [{limit: 10, per: 1m}], concurrent: 0}
default_tier: free
keys: [{sha256: "` + policy.HashKey("sk_suspended") + `", tier: pro, status: suspended}]
`

// Serve shows the cluster to operators and returns the address.
func (o *Cluster) Serve(t *testing.T) string {
	t.Helper()
	lis, err := net.Listen("tcp", cli.AnyPort)
	if err != nil {
		t.Fatal(err)
	}
	return o.ServeOn(t, lis)
}

// ServeOn is like Serve, with the given listener.
func (o *Cluster) ServeOn(t *testing.T, lis net.Listener) string {
	t.Helper()
	secrets, err := limiter.NewSecrets([]byte("the secret of the cluster"))
	if err != nil {
		t.Fatal(err)
	}
	if o.Policy == "" {
		o.Policy = Policy
	}
	tiers, err := policy.Parse([]byte(o.Policy))
	if err != nil {
		t.Fatal(err)
	}
	o.Hasher = limiter.NewHasher(secrets, 1021)
	o.Wanted = o.Hasher.Key(Key)
	s := admin.NewServer(admin.Config{
		Node: "node-a", Partitions: 1021, Cluster: o, Hasher: o.Hasher, Policy: tiers, Log: slog.New(slog.DiscardHandler),
		NotReady: func() string { return "" }, Lookups: lookup.New(lookup.Config{}),
	})
	served := make(chan error, 1)
	go func() { served <- s.Serve(lis) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
		defer cancel()
		if err := errors.Join(s.Shutdown(ctx), <-served); err != nil {
			t.Error(err)
		}
	})
	return lis.Addr().String()
}

// Node returns member i of three, without any problem.
func Node(i int) Member {
	names := []string{"node-a", "node-b", "node-c"}
	held := []int{341, 340, 340}
	return Member{
		Name: names[i], Boot: uint64(i) + 1, Version: "v1.2.3", State: peer.Serving,
		GRPC: "10.0.0." + string(rune('1'+i)) + ":7070", Peer: "10.0.0." + string(rune('1'+i)) + ":7071", Admin: "10.0.0." + string(rune('1'+i)) + ":7090",
		Uptime: []time.Duration{76*time.Hour + time.Minute, 2*time.Hour + 5*time.Minute, 42 * time.Second}[i],
		View:   0x8f21c0de7a11b2c3, Members: 3, Policy: "00c0ffee11223344", Keys: 12_345 * (i + 1),
		Owned: held[i], Held: held[i], Copies: 340, CopyLag: time.Duration(i) * 1500 * time.Microsecond,
	}
}

// ThreeNodes returns a healthy cluster.
func ThreeNodes() *Cluster { return &Cluster{Nodes: []Member{Node(2), Node(0), Node(1)}} }
