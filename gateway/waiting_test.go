package gateway_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/testkit/memnet"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// slowButAlive stands for a cluster that says yes to pings, and decides nothing.
func slowButAlive(ctx context.Context, _ string, _, res any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
	if ping, ok := res.(*sluicev1.PingResponse); ok {
		ping.WorthWaiting = true
		return nil
	}
	<-ctx.Done()
	return status.FromContextError(ctx.Err()).Err()
}

func TestOnlyTheDefaultsWaitForASlowCluster(t *testing.T) {
	for setting, want := range map[string]time.Duration{
		"fail: closed": time.Second, "fail: open": client.DefaultTimeout, "timeout: 50ms": client.DefaultTimeout,
	} {
		runInBubble(t, setting, func(t *testing.T) {
			config, err := loadConfig(t, setting, "")
			if err != nil {
				t.Fatal(err)
			}
			dial := client.WithDialOptions(grpc.WithContextDialer(new(memnet.Network).Dial), grpc.WithUnaryInterceptor(slowButAlive))
			c, err := client.New(config.Limiter, append(config.ClientOptions(), dial, client.WithLogger(slog.New(slog.DiscardHandler)))...)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			start := time.Now()
			_, _ = c.CheckAll(t.Context(), client.CheckRequest{Key: "k"})
			wantElapsed(t, start, want)
		})
	}
}
