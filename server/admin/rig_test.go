package admin_test

import (
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const partitions = 7

func alwaysReady() string { return "" }

// tiers returns a policy with two tiers, and with the keys "suspended" and "revoked" in these states. The default tier
// has two windows.
func tiers(t *testing.T) *policy.Policy {
	t.Helper()
	p, err := policy.Parse([]byte(`
tiers:
  two: {windows: [{limit: 5, per: 1s}, {limit: 8, per: 10s}], concurrent: 2}
  one: {windows: [{limit: 3, per: 1m}], concurrent: 1}
default_tier: two
keys:
  - {sha256: "` + policy.HashKey("suspended") + `", tier: one, status: suspended}
  - {sha256: "` + policy.HashKey("revoked") + `", tier: one, status: revoked}
`))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// fakeCluster returns the answers that the test sets, and records the keys it was asked for.
type fakeCluster struct {
	admin.Cluster // nil: no test calls its other methods

	members  func(context.Context) []member
	inspect  func(limiter.Key, *limiter.Tier) (peer.KeyStatus, error)
	leases   []peer.LeaseStatus
	limited  map[string]peer.LimitedKeys
	requests map[string]peer.LimitedKeys // replaces limited for peer.Requests, if set
	silent   map[string]error            // second result of Limited and Find
	keys     []peer.FoundKey             // first result of Find
	found    bool
	err      error // returned by Leases and Reset

	mu    sync.Mutex
	asked []limiter.Key
	limit int // of the last call of Leases
}

func (f *fakeCluster) note(k limiter.Key) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked = append(f.asked, k)
}

// A member is one pair that Members yields.
type member struct {
	peer.NodeStatus
	err error
}

func (f *fakeCluster) Members(ctx context.Context) iter.Seq2[peer.NodeStatus, error] {
	return func(yield func(peer.NodeStatus, error) bool) {
		for _, m := range f.members(ctx) {
			if !yield(m.NodeStatus, m.err) {
				return
			}
		}
	}
}

func (f *fakeCluster) Find(context.Context, peer.Query) (map[string][]peer.FoundKey, map[string]error) {
	return map[string][]peer.FoundKey{"a": f.keys}, f.silent
}

func (f *fakeCluster) Peek(_ context.Context, checks []limiter.KeyCheck, _ time.Duration) [][]limiter.WindowState {
	return make([][]limiter.WindowState, len(checks))
}

func (f *fakeCluster) Limited(_ context.Context, by peer.Measure, _ int) (map[string]peer.LimitedKeys, map[string]error) {
	if by == peer.WouldDeny {
		return nil, f.silent
	}
	if by == peer.Requests && f.requests != nil {
		return f.requests, f.silent
	}
	return f.limited, f.silent
}

func (f *fakeCluster) Inspect(_ context.Context, k limiter.Key, tier *limiter.Tier) (peer.KeyStatus, error) {
	f.note(k)
	return f.inspect(k, tier)
}

func (f *fakeCluster) Leases(_ context.Context, k *limiter.Key, limit int) ([]peer.LeaseStatus, bool, error) {
	if k != nil {
		f.note(*k)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.limit = limit
	return f.leases[:min(limit, len(f.leases))], len(f.leases) > limit, f.err
}

func (f *fakeCluster) Reset(_ context.Context, k limiter.Key) (bool, error) {
	f.note(k)
	return f.found, f.err
}

// A rig is a running server, and a client that is connected to it.
type rig struct {
	adminv1.AdminServiceClient
	addr   string
	conn   *grpc.ClientConn
	server *admin.Server
	hasher limiter.Hasher
	log    *testlog.Log
}

// serve starts a server on loopback, and ends it with the test. change may adjust its configuration.
func serve(t *testing.T, cluster admin.Cluster, p *policy.Policy, change ...func(*admin.Config)) *rig {
	t.Helper()
	return serveOn(t, nil, cluster, p, change...)
}

// serveOn is serve on a network in memory, for a bubble. A nil network is loopback.
func serveOn(t *testing.T, network *memnet.Network, cluster admin.Cluster, p *policy.Policy, change ...func(*admin.Config)) *rig {
	t.Helper()
	secrets, err := limiter.NewSecrets([]byte("the secret of the cluster"))
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{hasher: limiter.NewHasher(secrets, partitions), log: new(testlog.Log)}
	config := admin.Config{
		Node: "b", Partitions: partitions, Cluster: cluster, Hasher: r.hasher, Policy: p,
		NotReady: alwaysReady, Lookups: lookup.New(lookup.Config{}),
		Log:     r.log.Logger(slog.LevelDebug),
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "some 1\n") }),
	}
	for _, f := range change {
		f(&config)
	}
	r.server = admin.NewServer(config)
	listen := func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	options := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
	if network != nil {
		listen, options = network.Listen, append(options, grpc.WithContextDialer(network.Dial))
	}
	lis, err := listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- r.server.Serve(lis) }()
	conn, err := grpc.NewClient(lis.Addr().String(), options...)
	if err != nil {
		t.Fatal(err)
	}
	r.addr, r.conn = lis.Addr().String(), conn
	r.AdminServiceClient = adminv1.NewAdminServiceClient(conn)
	t.Cleanup(func() {
		_ = conn.Close()
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
		defer cancel()
		if err := errors.Join(r.server.Shutdown(ctx), <-served); err != nil {
			t.Error(err)
		}
	})
	return r
}

// fails reports an error unless err has the code, exactly one ErrorInfo with the reason, and the field in BadRequest.
// field is "" if there must be no BadRequest.
func fails(t *testing.T, err error, code codes.Code, reason, field string) {
	t.Helper()
	st := status.Convert(err)
	if st.Code() != code {
		t.Errorf("code %v, want %v (%v)", st.Code(), code, err)
	}
	var infos int
	var path string
	for _, d := range st.Details() {
		switch d := d.(type) {
		case *errdetails.ErrorInfo:
			infos++
			if d.GetReason() != reason || d.GetDomain() != "sluice" {
				t.Errorf("ErrorInfo %v, want reason %s", d, reason)
			}
		case *errdetails.BadRequest:
			path = d.GetFieldViolations()[0].GetField()
		}
	}
	if infos != 1 || path != field {
		t.Errorf("%d ErrorInfo, field %q; want one, %q", infos, path, field)
	}
}
