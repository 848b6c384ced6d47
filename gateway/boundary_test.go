//go:build !race

// The race detector would take fifteen seconds for this file, and other tests run the same code concurrently.

package gateway_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/servertest"
)

const (
	monthlyRequests = 60
	monthlyCredits  = 9000
	creditsOfACall  = 70 // of cachedUsage at a weight of 2; its reservation is 220
)

// Fifty clients go through the gateway to three nodes. One key uses up its requests and one its credits,
// in two months. A third has enough of both, so its requests are in flight when the month ends.
func TestEachMonthAdmitsItsLimitAndTheLogAddsUp(t *testing.T) {
	shorttest.Skip(t)
	p := mustParse(t, fmt.Sprintf(`
tiers:
  requests: {windows: [{limit: %d, per: calendar_month}], concurrent: 50, meters: {credits: [{limit: 1000000, per: calendar_month}], search: unlimited, tokens: unlimited}}
  credits: {windows: [{limit: 1000000, per: calendar_month}], concurrent: 50, meters: {credits: [{limit: %d, per: calendar_month}], search: unlimited, tokens: unlimited}}
  enough: {windows: [{limit: 1000000, per: calendar_month}], concurrent: 50, meters: {credits: [{limit: 1000000000, per: calendar_month}], search: unlimited, tokens: unlimited}}
  free: {windows: [{limit: 1}], meters: {tokens: [{limit: 1}], search: [{limit: 1}], credits: unlimited}, concurrent: none}
  pro: {windows: [{limit: 1}], concurrent: none, meters: {credits: unlimited, search: unlimited, tokens: unlimited}}
default_tier: free
keys: [{sha256: %s, tier: requests, name: requests}, {sha256: %s, tier: credits, name: credits}, {sha256: %s, tier: enough, name: enough}]
`, monthlyRequests, monthlyCredits, policy.HashKey("sk_live_requests"), policy.HashKey("sk_live_credits"), policy.HashKey("sk_live_enough")))
	nodes := startMonthlyCluster(t, p)
	r := pricedRig(t, setup{
		network: loopback{}, unserved: true, upstream: replying(200, cachedUsage),
		config:  func(c *config.Config) { c.Policy = p },
		limiter: func(*client.Client) gateway.Limiter { return nodes.client },
	})
	var out bytes.Buffer
	closeLog, err := r.gateway.OpenAccessLog("-", &out)
	if err != nil {
		t.Fatal(err)
	}
	stop, served := r.serve(t)
	load := startMonthlyLoad(t, r)
	for _, renewal := range []string{"2028-03-01", "2028-04-01"} {
		for _, customer := range []string{"requests", "credits"} {
			testwait.Until(t, customer+" is denied until "+renewal, func() bool {
				_, denied := load.denied.Load(customer + " " + renewal)
				return denied
			})
		}
		nodes.marchBegan.CompareAndSwap(nil, new(time.Now()))
	}
	load.stop()
	r.transport.CloseIdleConnections()
	stop()
	<-served
	closeLog()

	sums := load.sumsOf(t, out.String())
	march := fmt.Sprint(time.Date(2028, time.April, 1, 0, 0, 0, 0, time.UTC).Unix())
	for _, end := range []string{fmt.Sprint(time.Date(2028, time.March, 1, 0, 0, 0, 0, time.UTC).Unix()), march} {
		// The last request may reserve less than it uses, if that is all that is left.
		requests, credits := sums["requests requests "+end], sums["credits credits "+end]
		if requests != monthlyRequests || credits <= monthlyCredits-creditsOfACall || credits >= monthlyCredits+creditsOfACall {
			t.Errorf("until %s: %d requests and %d credits", end, requests, credits)
		}
	}
	for _, customer := range []string{"requests", "credits", "enough"} {
		got, err := nodes.admin.Inspect(t.Context(), &adminv1.InspectRequest{Key: "sk_live_" + customer})
		if err != nil {
			t.Fatal(err)
		}
		requests, credits := got.GetWindows()[0].GetUsed(), got.GetMeters()[0].GetWindows()[0].GetUsed()
		if requests != sums[customer+" requests "+march] || credits != sums[customer+" credits "+march] {
			t.Errorf("%s: inspect shows %d requests and %d credits, and the log %v", customer, requests, credits, sums)
		}
	}
	t.Log(sums)
}

// A monthlyCluster is three nodes whose wall clocks stand on the last day of February, and then run
// from the start of March. If they stood at midnight, every reservation would seem to be February's.
type monthlyCluster struct {
	marchBegan atomic.Pointer[time.Time]
	client     *client.Client
	admin      adminv1.AdminServiceClient
}

func startMonthlyCluster(t *testing.T, p *policy.Policy) *monthlyCluster {
	c, clock := new(monthlyCluster), servertest.NewClock()
	var nodes []*server.Node
	var seeds []string
	for i := range 3 {
		node, err := server.Start(server.Config{
			GRPC: "127.0.0.1:0", Admin: "127.0.0.1:0", Policy: p, Secret: []byte("the secret of " + t.Name()), MaxKeys: 1000, Log: slog.New(slog.DiscardHandler),
			Cluster: &cluster.Config{Name: fmt.Sprint("n", i), Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0", Join: seeds, Label: t.Name()},
			Clock: func() (limiter.Instant, time.Time) {
				now, _ := clock()
				if began := c.marchBegan.Load(); began != nil {
					return now, time.Date(2028, time.March, 1, 0, 0, 0, 0, time.UTC).Add(time.Since(*began))
				}
				return now, time.Date(2028, time.February, 29, 12, 0, 0, 0, time.UTC)
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			ctx, cancel := context.WithCancel(context.Background())
			cancel() // so that the node hands nothing over
			_ = node.Cluster().Close(ctx)
			_ = node.Shutdown(ctx)
		})
		nodes, seeds = append(nodes, node), append(seeds, node.Cluster().GossipAddr())
	}
	for _, node := range nodes {
		testwait.Until(t, "the cluster settles", func() bool {
			s := node.Cluster().Reporter().Status()
			return s.Members == len(nodes) && s.Held == s.Owned && s.Uncopied == 0
		})
	}
	conn, err := grpc.NewClient(nodes[0].AdminAddr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err == nil {
		c.admin = adminv1.NewAdminServiceClient(conn)
		c.client, err = client.New(nodes[0].Addr(), client.WithTimeout(testwait.Deadline), client.WithLogger(slog.New(slog.DiscardHandler)))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = c.client.Close(), conn.Close() })
	return c
}

// A monthlyLoad is the clients.
type monthlyLoad struct {
	stop   func()
	denied sync.Map // has "CUSTOMER DATE" once a 429 has named that date
	resets sync.Map // the response's header by request id
}

func startMonthlyLoad(t *testing.T, r *rig) *monthlyLoad {
	var stopped atomic.Bool
	var clients sync.WaitGroup
	load := &monthlyLoad{stop: func() { stopped.Store(true); clients.Wait() }}
	t.Cleanup(load.stop)
	r.transport.MaxIdleConnsPerHost = 50
	for i := range 50 {
		customer := []string{"requests", "credits", "enough"}[i%3]
		clients.Go(func() {
			for !stopped.Load() {
				req, _ := http.NewRequest(http.MethodPost, r.url+chatPath, strings.NewReader(chatWith("small-x-pro")))
				req.Header.Set("Authorization", "Bearer sk_live_"+customer)
				res, err := r.transport.RoundTrip(req)
				if err != nil {
					t.Error(err)
					return
				}
				body, _ := io.ReadAll(res.Body)
				res.Body.Close()
				load.resets.Store(res.Header.Get("X-Request-Id"), res.Header)
				if _, date, named := strings.Cut(string(body), "renews on "); named {
					load.denied.Store(customer+" "+date[:len(time.DateOnly)], true)
				}
			}
		})
	}
	return load
}

// sumsOf adds up the units of an access log by "CUSTOMER METER RESET".
func (l *monthlyLoad) sumsOf(t *testing.T, log string) map[string]uint64 {
	sums := map[string]uint64{}
	for text := range strings.Lines(log) {
		var line struct {
			accessLine
			RequestID string `json:"request_id"`
		}
		if err := json.Unmarshal([]byte(text), &line); err != nil || line.Charge != "confirmed" {
			t.Fatal(err, text)
		}
		header, _ := l.resets.Load(line.RequestID)
		for meter, name := range map[string]string{"requests": "X-RateLimit-Reset", "credits": "X-RateLimit-Reset-Credits"} {
			if units := line.Units[meter]; units > 0 {
				sums[line.Customer+" "+meter+" "+header.(http.Header).Get(name)] += uint64(units)
			}
		}
	}
	return sums
}
