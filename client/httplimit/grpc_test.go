package httplimit_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client/clienttest"
)

func TestInFrontOfAGRPCServer(t *testing.T) {
	limiter, api := clienttest.New(t), grpc.NewServer()
	healthpb.RegisterHealthServer(api, health.NewServer())
	server := httptest.NewUnstartedServer(limited(t, limiter.Client(), config(), api.ServeHTTP))
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	defer server.Close()
	conn, err := grpc.NewClient(server.Listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	calls, ctx := healthpb.NewHealthClient(conn), metadata.AppendToOutgoingContext(t.Context(), "authorization", apiKey)

	for service, want := range map[string]codes.Code{"": codes.OK, "other": codes.NotFound} {
		if _, err := calls.Check(ctx, &healthpb.HealthCheckRequest{Service: service}); status.Code(err) != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	if _, err := calls.Check(t.Context(), nil); status.Code(err) != codes.Unauthenticated {
		t.Errorf("without a key: %v", err)
	}
	limiter.Deny(apiKey, time.Hour)
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, healthpb.Health_Watch_FullMethodName)
	if err != nil {
		t.Fatal(err)
	}
	err = stream.RecvMsg(new(healthpb.HealthCheckResponse)) // the client's side stays open
	if trailer := stream.Trailer(); status.Code(err) != codes.ResourceExhausted || len(trailer["retry-after"]) != 1 || trailer["grpc-retry-pushback-ms"][0] != "-1" {
		t.Errorf("over the limit: %v, %v", err, trailer)
	}
}
