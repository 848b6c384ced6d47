package rpc

import (
	"context"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// echoedID calls Check with those request ids and returns the one that came back.
func echoedID(t *testing.T, r *rig, req *sluicev1.CheckRequest, sent ...string) string {
	t.Helper()
	ctx := t.Context()
	for _, id := range sent {
		ctx = metadata.AppendToOutgoingContext(ctx, "x-request-id", id)
	}
	var header metadata.MD
	_, err := r.Check(ctx, req, grpc.Header(&header))
	if (err == nil) != (req.GetKey() != "") {
		t.Fatalf("Check: %v", err)
	}
	switch ids := header.Get("x-request-id"); len(ids) {
	case 0:
		return ""
	case 1:
		return ids[0]
	default:
		t.Fatalf("request ids %q", ids)
		return ""
	}
}

func TestRequestID(t *testing.T) {
	r := serve(t, small)
	good, bad := &sluicev1.CheckRequest{Key: "k"}, &sluicev1.CheckRequest{}

	for _, id := range []string{"a", "A-z_0.9", strings.Repeat("x", 128)} {
		if got := echoedID(t, r, good, id); got != id {
			t.Errorf("sent %q, got back %q", id, got)
		}
		if got := echoedID(t, r, bad, id); got != id {
			t.Errorf("sent %q with a bad request, got back %q", id, got)
		}
		if !strings.Contains(r.log.String(), "request_id="+id) {
			t.Errorf("the failure of %q was not logged under it", id)
		}
	}
	if got := echoedID(t, r, good); got != "" {
		t.Errorf("sent none and succeeded, got %q", got)
	}
	seen := make(map[string]bool)
	fresh := func(what, id string) {
		if !contract.ValidRequestID(id) || seen[id] {
			t.Errorf("%s: got back %q, want a fresh one", what, id)
		}
		seen[id] = true
	}
	for range 2 {
		fresh("failed", echoedID(t, r, bad))
	}
	for _, hostile := range []string{"", " ", "a b", strings.Repeat("x", 129), `a";drop`, "a\\nb", "a/../b", "<script>"} {
		seen[hostile] = true
		fresh(hostile, echoedID(t, r, good, hostile))
		fresh(hostile, echoedID(t, r, bad, hostile))
	}
	if got := echoedID(t, r, good, "first", "second"); got != "first" {
		t.Errorf("sent two, got back %q", got)
	}
	for line := range strings.SplitSeq(r.log.String(), "\n") {
		if strings.Contains(line, "drop") || strings.Contains(line, "script") {
			t.Errorf("the log has a hostile id: %s", line)
		}
	}
}

// A request id that contains the key is ignored, as it would be logged, kept with a lease and shown to operators.
func TestRequestIDThatContainsTheKey(t *testing.T) {
	r := serve(t, small)
	const key = "sk_live_0123456789"
	for _, id := range []string{key, "of-" + key} {
		for range 2 { // the tier's limit: then it is denied, which is logged
			if got := echoedID(t, r, &sluicev1.CheckRequest{Key: key, Cost: proto.Uint32(1)}, id); got == "" || strings.Contains(got, key) {
				t.Errorf("sent %q, got back %q", id, got)
			}
		}
		ctx := metadata.AppendToOutgoingContext(t.Context(), "x-request-id", id)
		if _, err := r.Acquire(ctx, &sluicev1.AcquireRequest{Key: key, RunId: "r", TtlMs: 1}); err == nil {
			t.Error("a lease of a millisecond was granted: not what is to be tested")
		}
	}
	stream := r.stream(t, metadata.AppendToOutgoingContext(t.Context(), "x-request-id", key))
	sendBatch(t, stream, &sluicev1.CheckStreamRequest{Checks: []*sluicev1.CheckRequest{{Key: key}}})
	if _, err := stream.Recv(); err != nil {
		t.Fatal(err)
	}
	sendBatch(t, stream, &sluicev1.CheckStreamRequest{Checks: []*sluicev1.CheckRequest{{Key: "other"}}, TimeoutMs: maxStreamTimeout + 1})
	if _, err := stream.Recv(); err == nil {
		t.Error("the stream did not end, so this tests nothing")
	}
	if text := r.log.String(); strings.Contains(text, key) || !strings.Contains(text, "method=CheckStream") {
		t.Errorf("the log has the key, or lacks the stream: %s", text)
	}
}

// TestRequestIDOfBytes has the ids that grpc's client does not send.
func TestRequestIDOfBytes(t *testing.T) {
	config, r := newConfig(t, small, limiter.Config{MaxKeys: 10})
	s := decide.New(config)
	for _, hostile := range []string{"a\nlevel=ERROR", "a\r\nx: y", "\x00", "ä", "\xff\xfe", "a\u2028b"} {
		ctx := metadata.NewIncomingContext(context.Background(), metadata.Pairs("x-request-id", hostile))
		given, sent := requestIDOf(ctx)
		c := s.Begin(ctx, metrics.Check, given)
		if id := c.RequestID(); !sent || !contract.ValidRequestID(id) || id != c.RequestID() {
			t.Errorf("sent %q, became %q", hostile, id)
		}
		if id := beginStream(ctx, r.log.Logger(slog.LevelDebug), "CheckStream").id; !contract.ValidRequestID(id) {
			t.Errorf("sent %q with a stream, became %q", hostile, id)
		}
	}
}

// A stream that ended before it was answered once sent its request id twice.
func TestStreamSendsRequestIDOnce(t *testing.T) {
	r := serve(t, small)
	stream := r.stream(t, metadata.AppendToOutgoingContext(t.Context(), requestIDKey, "abc"))
	if err := stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	header, err := stream.Header()
	if err != nil {
		t.Fatal(err)
	}
	if ids := append(header.Get(requestIDKey), stream.Trailer().Get(requestIDKey)...); len(ids) != 1 || ids[0] != "abc" {
		t.Errorf("sent %q", ids)
	}
}

// The log has a stream that fails once, whatever ends it, and not the batches that an overloaded node refuses.
func TestAStreamThatFailsIsLoggedOnce(t *testing.T) { synctest.Test(t, testLogOfFailedStream) }

func testLogOfFailedStream(t *testing.T) {
	r := serveInMemory(t, small)
	defer r.cpu.Overload()()
	stream := r.stream(t, metadata.AppendToOutgoingContext(t.Context(), requestIDKey, "abc"))
	sendBatch(t, stream, &sluicev1.CheckStreamRequest{TimeoutMs: 1000, Checks: []*sluicev1.CheckRequest{{Key: "k"}}})
	if resp, err := stream.Recv(); err != nil || resp.GetResults()[0].GetError() == nil {
		t.Fatalf("%v, %v; want the batch refused", resp, err)
	}
	r.server.service.drain()
	_, err := stream.Recv()
	notNow.check(t, err)
	if lines := r.log.Lines("call failed"); len(lines) != 1 || !strings.Contains(lines[0], `request_id=abc code=Unavailable error="the node is shutting down"`) {
		t.Errorf("the log has %q", lines)
	}
}

// Checks of many requests share a stream, and the log has each under its own request id.
func TestChecksOfAStreamAreLoggedUnderTheirRequestIDs(t *testing.T) {
	const key = "secret-key-0123456789"
	check := func(id, key string, cost uint32) *sluicev1.CheckRequest {
		return &sluicev1.CheckRequest{Key: key, Cost: &cost, RequestId: id}
	}
	for name, test := range map[string]struct {
		checks []*sluicev1.CheckRequest
		log    string // a line that must be there
	}{
		"a denial":              {[]*sluicev1.CheckRequest{check("passes", key, 1), check("denied", key, 3)}, "msg=denied .* request_id=denied "},
		"a wrong request":       {[]*sluicev1.CheckRequest{check("passes", key, 1), check("wrong", "", 1)}, `msg="check failed" method=CheckStream request_id=wrong code=InvalidArgument `},
		"an id with the key":    {[]*sluicev1.CheckRequest{check("of-"+key, key, 1000)}, "msg=denied .* request_id=stream "},
		"an id that is no id":   {[]*sluicev1.CheckRequest{check("a secret-key", key, 1000)}, "msg=denied .* request_id=stream "},
		"none beside another":   {[]*sluicev1.CheckRequest{check("passes", key, 1), check("", key, 1000)}, "msg=denied .* request_id=stream "},
		"wrong, with the key":   {[]*sluicev1.CheckRequest{check("of-"+key, key, 2_000_000_000)}, "request_id=stream code=InvalidArgument "},
		"decided by no node":    {[]*sluicev1.CheckRequest{check("passes", key, 1), check("asked", "away", 1)}, "request_id=asked code=Unavailable "},
		"by none, with the key": {[]*sluicev1.CheckRequest{check("of-"+key, key, 1)}, "request_id=stream code=Unavailable "},
	} {
		t.Run(name, func(t *testing.T) {
			c, r := newConfig(t, small, limiter.Config{MaxKeys: 1000})
			if strings.Contains(test.log, "Unavailable") {
				c.Cluster = undecided{}
			}
			r.serve(t, c)
			r.clock.add(time.Hour)
			stream := r.stream(t, metadata.AppendToOutgoingContext(t.Context(), requestIDKey, "stream"))
			sendBatch(t, stream, &sluicev1.CheckStreamRequest{Checks: test.checks})
			if _, err := stream.Recv(); err != nil {
				t.Fatal(err)
			}
			if text := r.log.String(); !regexp.MustCompile(test.log).MatchString(text) || strings.Contains(text, "secret-key") {
				t.Errorf("the log has %q, want %q and no key", text, test.log)
			}
		})
	}
}
