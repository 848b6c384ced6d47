package server_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// forwarded returns how many calls the nodes have forwarded to each other.
func (c *nodes) forwarded() (sum uint64) {
	for _, m := range c.by {
		sum += m.Cluster().Reporter().Counts().Forwarded.Decided
	}
	return sum
}

func TestAForwardedCallNamesThePartitionThatCountsIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 3, "", "")
		c.app.Set("sk_a", onlyInAcme)
		stream, err := sluicev1.NewTopologyServiceClient(c.any(0).conn).Watch(t.Context(), new(sluicev1.WatchRequest))
		if err != nil {
			t.Fatal(err)
		}
		topology, err := stream.Recv()
		if err != nil || topology.GetApiRevision() != 1 {
			t.Fatal(topology.GetApiRevision(), err)
		}
		var leaders, named []string
		for i, member := range topology.GetNodes() {
			check, err1 := c.any(i).rpc.Check(t.Context(), checkOf("sk_a", 1, 0))
			run, err2 := c.any(i).rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "sk_a", RunId: member.GetName(), TtlMs: 1000})
			if err1 != nil || err2 != nil {
				t.Fatal(err1, err2)
			}
			if check.GetDecision().Partition == nil && run.Partition == nil {
				leaders = append(leaders, member.GetName())
				continue
			}
			for _, partition := range []uint32{check.GetDecision().GetPartition(), run.GetPartition()} {
				named = append(named, topology.GetNodes()[topology.GetHolders()[partition]-1].GetName())
			}
			if body := c.ways[i].postCheck(`{"key": "sk_a", "cost": 0}`); !strings.Contains(body, "allowed") || strings.Contains(body, "partition") {
				t.Errorf("over HTTP, where a caller can't use a partition: %s", body)
			}
		}
		if len(leaders) != 1 || strings.Join(named, "") != strings.Repeat(leaders[0], 4) {
			t.Errorf("%q decided without forwarding, and the others named partitions of %q", leaders, named)
		}
	})
}

func (w *ways) postCheck(body string) string {
	req, _ := http.NewRequestWithContext(w.t.Context(), http.MethodPost, "http://"+w.http+"/v1/check", strings.NewReader(body))
	req.Header = http.Header{"Content-Type": {"application/json"}, "X-Sluice-Token": {trustedToken}}
	resp, err := w.client.Do(req)
	if err != nil {
		w.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

func TestTheGoClientLearnsTheLeaderOfAKeysOrganization(t *testing.T) {
	calls := map[string]func(context.Context, *client.Client, string) error{
		"Check": func(ctx context.Context, c *client.Client, key string) error {
			return errorOnly(c.Check(ctx, client.CheckRequest{Key: key}))
		},
		"CheckAll": func(ctx context.Context, c *client.Client, key string) error {
			return errorOnly(c.CheckAll(ctx, client.CheckRequest{Key: key}))
		},
		"Acquire": func(ctx context.Context, c *client.Client, key string) error {
			grant, err := c.Acquire(ctx, client.AcquireRequest{Key: key})
			if err != nil {
				return err
			}
			return grant.Lease.Release(ctx)
		},
	}
	inBubble(t, func(t *testing.T) {
		c := newCustomers(t, 3, "", "")
		limiter := newClient(t, c.any(0).Addr())
		time.Sleep(time.Second) // the client learns the members
		for name, call := range calls {
			var forwarded [2]uint64
			for round := range forwarded {
				before := c.forwarded()
				for i := range 20 {
					key := fmt.Sprint("sk_", name, i)
					c.app.Set(key, fmt.Sprintf(`{"organization": {"id": "of_%s", "tier": "company"}}`, key))
					if err := call(t.Context(), limiter, key); err != nil {
						t.Fatal(err)
					}
				}
				forwarded[round] = c.forwarded() - before
			}
			if forwarded[0] == 0 || forwarded[1] != 0 {
				t.Errorf("%s: %d of the keys' first calls were forwarded, and %d of the second", name, forwarded[0], forwarded[1])
			}
		}
	})
}

func TestOldConnectionsAreReplacedWithoutBreakingACall(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		aging := func(config *server.Config) { config.Ports.MaxConnectionAge = 2 * time.Second }
		m := c.start("a", aging)
		c.start("b", aging)
		var connections atomic.Int32
		plain := sluicev1.NewRateLimiterServiceClient(dialGRPC(t, m.Addr(), grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			connections.Add(1)
			return dialer(t)(ctx, address)
		})))
		stream, err := plain.CheckStream(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		limiter := newClient(t, m.Addr())
		for i := range 200 {
			time.Sleep(50 * time.Millisecond)
			check := &sluicev1.CheckRequest{Key: key(i), Tier: "ten"}
			_, err1 := plain.Check(t.Context(), check)
			err2 := stream.Send(&sluicev1.CheckStreamRequest{Checks: []*sluicev1.CheckRequest{check}})
			_, err3 := stream.Recv()
			d, err4 := limiter.Check(t.Context(), client.CheckRequest{Key: key(i), Tier: "ten"})
			if err1 != nil || err2 != nil || err3 != nil || err4 != nil || d.Remaining != 7 {
				t.Fatalf("round %d: %v, %v, %v, %v; %d of 10 remain after three checks", i, err1, err2, err3, err4, d.Remaining)
			}
		}
		if n := connections.Load(); n < 5 || n > 6 {
			t.Errorf("%d connections in five times their age", n)
		}
	})
}
