package gateway_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/testkit/memnet"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const otherMember = "127.0.0.2:7070"

type twoMembers struct {
	sluicev1.UnimplementedTopologyServiceServer
}

func (twoMembers) Watch(_ *sluicev1.WatchRequest, stream grpc.ServerStreamingServer[sluicev1.WatchResponse]) error {
	nodes := []*sluicev1.Node{{Name: "a", Address: "127.0.0.1:7070"}, {Name: "b", Address: otherMember}}
	return stream.Send(&sluicev1.WatchResponse{Nodes: nodes, RoutingKey: make([]byte, 16), Holders: []uint32{1, 2}})
}

func TestTargetOnlyDialsNoOtherMember(t *testing.T) {
	for setting, want := range map[string]bool{"target_only: true": false, "target_only: false": true} {
		runInBubble(t, setting, func(t *testing.T) {
			config, err := loadConfig(t, setting, "")
			if err != nil {
				t.Fatal(err)
			}
			network, server := new(memnet.Network), grpc.NewServer()
			listener, err := network.Listen(config.Limiter)
			if err != nil {
				t.Fatal(err)
			}
			sluicev1.RegisterTopologyServiceServer(server, twoMembers{})
			go func() { _ = server.Serve(listener) }()
			defer server.Stop()
			var dialed atomic.Bool
			dial := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
				dialed.CompareAndSwap(false, address == otherMember)
				return network.Dial(ctx, address)
			})
			c, err := client.New(config.Limiter, append(config.ClientOptions(), client.WithDialOptions(dial))...)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			time.Sleep(time.Minute)
			if dialed.Load() != want {
				t.Errorf("the other member was dialed: %t, want %t", !want, want)
			}
		})
	}
}

func TestTargetOnlyNeedsARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, setup{})
		f.write(t, "gateway.yaml", followedConfig+"target_only: true\n")
		f.hangUp()
		if log := f.logs.String(); !strings.Contains(log, `"fields":"target_only"`) {
			t.Error(log)
		}
	})
}
