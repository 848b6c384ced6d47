package main

import (
	"context"
	"errors"
	"flag"
	"iter"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testwait"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/admin"
)

var update = flag.Bool("update", false, "write the golden files of testdata anew")

// golden compares got with a file of testdata.
func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s: got\n%s\nwant\n%s", name, got, want)
	}
}

// operated is a mock of a cluster, with answers that the test sets.
type operated struct {
	members     []member
	onAsked     func(times int64) // if set, called when members are asked for
	asked       atomic.Int64
	key         peer.KeyStatus
	leases      []peer.LeaseStatus
	limited     map[string]peer.LimitedKeys
	wouldDeny   map[string]peer.LimitedKeys
	noWouldDeny map[string]error
	silent      map[string]error // of Limited
	found       bool
	forget      admin.Forgetter
	resets      atomic.Int64
	policy      string // "": operatedPolicy
	hasher      limiter.Hasher
	wanted      limiter.Key // the only key that it answers for
}

// member is what Members tells of one.
type member struct {
	peer.NodeStatus
	err error
}

func (o *operated) Members(context.Context) iter.Seq2[peer.NodeStatus, error] {
	if times := o.asked.Add(1); o.onAsked != nil {
		o.onAsked(times)
	}
	return func(yield func(peer.NodeStatus, error) bool) {
		for _, m := range o.members {
			if !yield(m.NodeStatus, m.err) {
				return
			}
		}
	}
}

func (o *operated) Inspect(_ context.Context, k limiter.Key, _ *limiter.Tier) (peer.KeyStatus, error) {
	if k != o.wanted {
		return peer.KeyStatus{}, errors.New("nobody holds the partition")
	}
	return o.key, nil
}

func (o *operated) Leases(_ context.Context, _ *limiter.Key, most int) ([]peer.LeaseStatus, bool, error) {
	return o.leases[:min(most, len(o.leases))], most < len(o.leases), nil
}

func (o *operated) Find(context.Context, peer.Query) (map[string][]peer.FoundKey, map[string]error) {
	return nil, o.silent
}

func (o *operated) Peek(_ context.Context, checks []limiter.KeyCheck, _ time.Duration) [][]limiter.WindowState {
	return make([][]limiter.WindowState, len(checks))
}

func (o *operated) Limited(_ context.Context, by peer.Measure, _ int) (map[string]peer.LimitedKeys, map[string]error) {
	if by == peer.WouldDeny {
		return o.wouldDeny, o.noWouldDeny
	}
	return o.limited, o.silent
}

func (o *operated) Reset(_ context.Context, k limiter.Key) (bool, error) {
	if k != o.wanted {
		return false, errors.New("nobody holds the partition")
	}
	o.resets.Add(1)
	return o.found, nil
}

// operatedKey is the key that an operated cluster answers for.
const operatedKey = "sk_live_abc"

var operatedPolicy = `
tiers:
  pro: {windows: [{limit: 10, per: 1s}, {limit: 60, per: 1m}], concurrent: 3}
  free: {windows: [{limit: 10, per: 1m}], concurrent: 0}
default_tier: free
keys: [{sha256: "` + policy.HashKey("sk_suspended") + `", tier: pro, status: suspended}]
`

// serve shows the cluster to operators and returns the address.
func (o *operated) serve(t *testing.T) string {
	t.Helper()
	lis, err := net.Listen("tcp", anyPort)
	if err != nil {
		t.Fatal(err)
	}
	return o.serveOn(t, lis)
}

func (o *operated) serveOn(t *testing.T, lis net.Listener) string {
	t.Helper()
	secrets, err := limiter.NewSecrets([]byte("the secret of the cluster"))
	if err != nil {
		t.Fatal(err)
	}
	if o.policy == "" {
		o.policy = operatedPolicy
	}
	tiers, err := policy.Parse([]byte(o.policy))
	if err != nil {
		t.Fatal(err)
	}
	o.hasher = limiter.NewHasher(secrets, 1021)
	o.wanted = o.hasher.Key(operatedKey)
	s := admin.NewServer(admin.Config{
		Node: "node-a", Partitions: 1021, Cluster: o, Hasher: o.hasher, Policy: tiers, Log: slog.New(slog.DiscardHandler), Forget: o.forget,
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
