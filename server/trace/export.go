package trace

import (
	"context"
	"log/slog"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/internal/logging/throttle"
)

// reportInterval is the shortest time between two log lines about lost spans.
const reportInterval = time.Minute

// An exporter sends spans with another exporter, and logs failures at most once a minute. Otherwise the SDK would write
// each failure to standard error.
type exporter struct {
	sdktrace.SpanExporter
	log    *slog.Logger
	recent *diagnosis.Recent // may be nil
	now    func() time.Time
	over   context.Context // ends when stop is called, and with it the batch that is being sent
	stop   context.CancelFunc

	lost throttle.Throttle // counts spans
}

func newExporter(to sdktrace.SpanExporter, log *slog.Logger) *exporter {
	e := &exporter{SpanExporter: to, log: log, now: time.Now}
	e.over, e.stop = context.WithCancel(context.Background())
	return e
}

// ExportSpans sends a batch. It returns nil even if that fails: the spans are then lost, and the log has the error. It blocks
// until the batch is sent, ctx ends, or e.stop is called.
func (e *exporter) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.over, cancel)()
	if err := e.SpanExporter.ExportSpans(ctx, spans); err != nil {
		e.reportLost(err, len(spans))
	}
	return nil
}

// Shutdown ends the other exporter.
func (e *exporter) Shutdown(ctx context.Context) error {
	defer e.stop()
	return e.SpanExporter.Shutdown(ctx)
}

// reportLost counts lost spans, and logs how many there were if the last log line is a minute old.
func (e *exporter) reportLost(err error, spans int) {
	e.recent.Report(diagnosis.TracesDropped, "trace spans could not be sent to the collector. The log has the cause")
	if lost := e.lost.Add(int64(spans), e.now(), reportInterval); lost > 0 {
		e.log.Warn("dropped trace spans that could not be exported", "spans", lost, "error", err.Error())
	}
}
