package servertest

import (
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/overten/sluice/internal/testkit/memnet"
)

// The benchmarks measure an empty service on such a server.
func TestAServerWithANodesOptionsServesOtherServices(t *testing.T) {
	network := new(memnet.Network)
	lis, err := network.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := NewGRPCServer()
	healthgrpc.RegisterHealthServer(server, health.NewServer())
	go server.Serve(Listen(lis))
	defer server.Stop()

	conn, err := grpc.NewClient(lis.Addr().String(),
		grpc.WithContextDialer(network.Dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	resp, err := healthgrpc.NewHealthClient(conn).Check(t.Context(), new(healthgrpc.HealthCheckRequest))
	if resp.GetStatus() != healthgrpc.HealthCheckResponse_SERVING {
		t.Errorf("got %v, %v", resp, err)
	}
}
