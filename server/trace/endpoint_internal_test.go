package trace

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	collectorv1 "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
)

type collector struct {
	collectorv1.UnimplementedTraceServiceServer
	batches atomic.Int32
}

func (c *collector) Export(context.Context, *collectorv1.ExportTraceServiceRequest) (*collectorv1.ExportTraceServiceResponse, error) {
	c.batches.Add(1)
	return &collectorv1.ExportTraceServiceResponse{}, nil
}

func TestSpansReachTheEndpointOfTheEnvironment(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c, server := new(collector), grpc.NewServer()
	collectorv1.RegisterTraceServiceServer(server, c)
	go server.Serve(lis)
	defer server.Stop()
	t.Setenv("OTEL_EXPORTER_OTLP_INSECURE", "true")
	for _, name := range []string{"OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"} {
		for _, form := range []string{"localhost:%d", "127.0.0.1:%d", " HTTP://127.0.0.1:%d/v1/traces\r", "dns:///127.0.0.1:%d", "//127.0.0.1:%d"} {
			t.Run(name+"="+form, func(t *testing.T) {
				t.Setenv(name, fmt.Sprintf(form, lis.Addr().(*net.TCPAddr).Port))
				var log strings.Builder
				tracer, err := New(Config{Log: slog.New(slog.NewTextHandler(&log, nil))})
				if err != nil {
					t.Fatal(err)
				}
				ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(traceparent, "00-"+parentTrace+"-"+parentSpan+"-01"))
				tracer.Begin(ctx, "Check").End(codes.OK)
				tracer.provider.ForceFlush(t.Context())
				tracer.Shutdown(t.Context())
				if n := c.batches.Swap(0); n != 1 || log.Len() > 0 {
					t.Errorf("%d batches arrived, the log has %s", n, &log)
				}
			})
		}
	}
}

func TestOnlyAnEndpointThatCannotWorkIsCalledWrong(t *testing.T) {
	for value, works := range map[string]bool{
		"[::1]:4317": true, "otel_collector:4317": true, "https://collector": true, "collector.example": true, "unix:///run/otel.sock": true,
		"grpc://collector:4317": false, "http://collector": false, "http://": false, "collector:99999": false, `"http://collector:4317"`: false,
		"collector:4317/v1/traces": false, "4317": false,
	} {
		t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", value)
		if _, err := environmentOptions(); (err == nil) != works {
			t.Errorf("%s: %v", value, err)
		}
	}
}
