package trace

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/internal/socket/address"
)

// Config says where to send spans. Log is required.
type Config struct {
	// Endpoint is the address of the collector: host:port for plain text, or a URL with http or https. If it is "", the
	// standard environment variables apply, such as OTEL_EXPORTER_OTLP_ENDPOINT.
	Endpoint string
	Node     string // the name of this node; may be empty
	Version  string // of the program; may be empty
	Log      *slog.Logger
	Recent   *diagnosis.Recent // learns of spans that are lost; may be nil
}

// Wanted reports whether the standard environment variables ask for traces. They must name an endpoint, and neither
// another protocol than OTLP over gRPC nor another exporter.
func Wanted() bool {
	_, collector := endpointVariable()
	_, protocol := variable("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "OTEL_EXPORTER_OTLP_PROTOCOL")
	_, exporters := variable("OTEL_TRACES_EXPORTER")
	_, disabled := variable("OTEL_SDK_DISABLED")
	return collector != "" && (protocol == "" || strings.EqualFold(protocol, "grpc")) &&
		(exporters == "" || slices.Contains(address.List(strings.ToLower(exporters)), "otlp")) && !strings.EqualFold(disabled, "true")
}

// A Tracer makes spans and sends them. It implements decide.Tracer and cluster.Tracer. It is safe for
// concurrent use.
type Tracer struct {
	provider *sdktrace.TracerProvider
	tracer   trace.Tracer
	exporter *exporter
	batches  sdktrace.SpanProcessor // sends the spans
}

// New returns a Tracer, which you must end with [Tracer.Shutdown]. It connects to the collector in the background, and
// keeps trying. The error says what is wrong with the endpoint in c. Errors in environment variables are only logged,
// as the node can work without traces.
func New(c Config) (*Tracer, error) {
	options, err := environmentOptions()
	if c.Endpoint != "" {
		at, err := endpoint(c.Endpoint)
		if err != nil {
			return nil, fmt.Errorf("traces: endpoint: %w", err)
		}
		options = []otlptracegrpc.Option{otlptracegrpc.WithEndpointURL(at)}
	} else if err != nil {
		c.Log.Warn("trace spans will not reach the collector", "error", err)
	}
	to, err := otlptracegrpc.New(context.Background(), options...)
	if err != nil {
		return nil, fmt.Errorf("traces: %w", err)
	}
	// The last option takes precedence: OTEL_RESOURCE_ATTRIBUTES overrides our attributes.
	about, err := resource.New(context.Background(), resource.WithTelemetrySDK(), resource.WithAttributes(c.attributes()...), resource.WithFromEnv())
	if err != nil {
		c.Log.Warn("ignoring invalid OpenTelemetry resource attributes in the environment", "error", err)
	}
	e := newExporter(to, c.Log)
	e.recent = c.Recent
	batches := sdktrace.NewBatchSpanProcessor(e)
	provider := sdktrace.NewTracerProvider(
		sdktrace.WithResource(about),
		sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.NeverSample())),
		sdktrace.WithSpanProcessor(batches),
	)
	return &Tracer{provider: provider, tracer: provider.Tracer("github.com/overten/sluice"), exporter: e, batches: batches}, nil
}

// attributes returns the attributes that identify this node.
func (c *Config) attributes() []attribute.KeyValue {
	all := []attribute.KeyValue{attribute.String("service.name", "sluice")}
	if c.Node != "" {
		all = append(all, attribute.String("service.instance.id", c.Node))
	}
	if c.Version != "" {
		all = append(all, attribute.String("service.version", c.Version))
	}
	return all
}

// shutdownTimeout is how long Shutdown waits for the collector at most.
const shutdownTimeout = 2 * time.Second

// Shutdown sends the remaining spans and ends the Tracer. It blocks for 2 seconds at most, or until ctx ends. Spans
// that are not sent by then are lost.
func (t *Tracer) Shutdown(ctx context.Context) {
	soon, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	if t.provider.Shutdown(soon) != nil {
		// Cancel the batch that is being sent, so that its goroutine ends.
		t.exporter.stop()
		_ = t.batches.Shutdown(soon) // the provider ends nothing if ctx had ended before
	}
}
