package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// slowDial returns an option by which each connection to limiter takes d.
func slowDial(limiter *fakelimiter.Limiter, d time.Duration) client.Option {
	return client.WithDialOptions(grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		select {
		case <-time.After(d):
			return limiter.Dial(ctx)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}))
}

// All checks that wait for a stream are sent in one message.
func TestConcurrentChecksShareMessages(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Units = 100
		c := newClient(t, limiter, client.WithTimeout(time.Minute), slowDial(limiter, 500*time.Millisecond))
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() { mustCheck(t, c, "k") })
		}
		all.Wait()
		calls := limiter.Calls("Check")
		if len(calls) != 100 || limiter.Used() != 100 {
			t.Fatalf("%d calls, %d units used", len(calls), limiter.Used())
		}
		for _, call := range calls {
			if !call.Stream || call.Sequence != 1 {
				t.Errorf("a check came by stream: %v, in message %d", call.Stream, call.Sequence)
			}
		}
	})
}

// Checks made while a message is being answered share the next one. That waits for the answer, but not for long: the
// answer may depend on another node.
func TestChecksGatherWhileAMessageIsAnswered(t *testing.T) {
	for name, test := range map[string]struct {
		answered time.Duration // after which the message before is
		gap      time.Duration // from its sending to the next
	}{
		"soon": {600 * time.Microsecond, 600 * time.Microsecond},
		"late": {30 * time.Millisecond, time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				limiter.Units = 100
				limiter.Before("Check", func(_ context.Context, req proto.Message) error {
					if strings.HasPrefix(req.(*sluicev1.CheckRequest).GetKey(), "slow") {
						time.Sleep(test.answered)
					}
					return nil
				})
				c := newClient(t, limiter, client.WithTimeout(time.Minute))
				mustCheck(t, c, "first")
				mustCheck(t, c, "first") // by the other stream
				var all sync.WaitGroup
				begun := time.Now()
				all.Go(func() { mustCheck(t, c, "slow") })
				all.Go(func() { mustCheck(t, c, "slow") })
				for range 10 {
					pass(20 * time.Microsecond)
					all.Go(func() { mustCheck(t, c, "gathered") })
				}
				all.Wait()
				for _, call := range limiter.Calls("Check") {
					if call.Request.(*sluicev1.CheckRequest).GetKey() != "gathered" {
						continue
					}
					if gap := call.Time.Sub(begun); call.Sequence != 3 || gap < test.gap || gap > test.gap+100*time.Microsecond {
						t.Errorf("a check came after %v in message %d, want after %v in the third", gap, call.Sequence, test.gap)
					}
				}
			})
		})
	}
}

// A message with enough checks is sent at once. One with fewer waits for the answer to the message before.
func TestFullMessagesDoNotWait(t *testing.T) {
	const enough, streams = 64, 2
	for callers, want := range map[int]int{streams * (enough - 1): 0, streams * enough: streams * enough} {
		if got := sentAtOnce(t, callers); got != want {
			t.Errorf("%d of %d checks were sent at once, want %d: %d make a message of one of %d streams", got, callers, want, enough, streams)
		}
	}
}

// sentAtOnce returns how many checks of this many callers are sent at once while all streams wait for answers.
func sentAtOnce(t *testing.T, callers int) (atOnce int) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Units = uint32(callers) + 2
		limiter.Before("Check", func(_ context.Context, req proto.Message) error {
			if req.(*sluicev1.CheckRequest).GetKey() == "slow" {
				time.Sleep(30 * time.Millisecond)
			}
			return nil
		})
		c := newClient(t, limiter, client.WithTimeout(time.Minute))
		var all sync.WaitGroup
		all.Go(func() { mustCheck(t, c, "slow") })
		all.Go(func() { mustCheck(t, c, "slow") })
		pass(20 * time.Microsecond)
		begun := time.Now()
		for i := range callers { // with one key, the limit on its in-flight calls could hold some back
			all.Go(func() { mustCheck(t, c, strconv.Itoa(i)) })
		}
		all.Wait()
		for _, call := range limiter.Calls("Check") {
			if call.Time.Equal(begun) {
				atOnce++
			}
		}
	})
	return atOnce
}

// If the queue of a stream is full a check is tried again later, and gets its answer too.
func TestMoreChecksThanTheQueueHolds(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		const callers = 5000
		limiter.Units = callers
		c := newClient(t, limiter, client.WithTimeout(time.Minute), slowDial(limiter, 500*time.Millisecond))
		var all sync.WaitGroup
		for range callers {
			all.Go(func() { mustCheck(t, c, "k") })
		}
		all.Wait()
		if limiter.Used() != callers {
			t.Errorf("%d units used by %d checks", limiter.Used(), callers)
		}
		largest := map[uint64]int{}
		for _, call := range limiter.Calls("Check") {
			largest[call.Sequence]++
		}
		if largest[1] > 2*2048 {
			t.Errorf("%d checks in the first messages of two streams", largest[1])
		}
	})
}

// A check whose caller has given up is no longer sent.
func TestGivenUpChecksAreNotSent(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, slowDial(limiter, 500*time.Millisecond))
		for range 5 {
			if _, err := c.Check(t.Context(), client.CheckRequest{Key: "k"}); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("before there was a connection: %v", err)
			}
		}
		pass(5 * time.Second)
		if n := len(limiter.Calls("Check")); n != 0 {
			t.Errorf("%d checks were sent without use", n)
		}
		mustCheck(t, c, "k")
	})
}

// A check returns within milliseconds after its context has ended, by a cancellation or a deadline, whether it was sent
// or not. One that was not sent yet is dropped. The other checks of the same message get their answers.
func TestCanceledChecksAreLetGo(t *testing.T) {
	const answered, glance = 40 * time.Millisecond, 5 * time.Millisecond
	for name, connecting := range map[string]time.Duration{"under way": 0, "not sent": 500 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				limiter.Before("Check", during(func() { time.Sleep(answered) }))
				c := newClient(t, limiter, client.WithTimeout(time.Minute), slowDial(limiter, connecting))
				pass(time.Microsecond)
				canceled, cancel := context.WithCancel(t.Context())
				late, cancelLate := context.WithTimeout(t.Context(), 17*time.Millisecond)
				defer cancelLate()
				begun := time.Now()
				var all sync.WaitGroup
				for range 2 { // one on each stream
					all.Go(func() {
						_, err := c.Check(canceled, client.CheckRequest{Key: "gone"})
						if after := time.Since(begun); !errors.Is(err, context.Canceled) || after < 13*time.Millisecond || after > 13*time.Millisecond+glance {
							t.Errorf("canceled after 13 ms: %v after %v", err, after)
						}
					})
					all.Go(func() {
						_, err := c.Check(late, client.CheckRequest{Key: "gone"})
						if after := time.Since(begun); !errors.Is(err, context.DeadlineExceeded) || after != 17*time.Millisecond {
							t.Errorf("with a deadline of 17 ms: %v after %v", err, after)
						}
					})
					all.Go(func() { mustCheck(t, c, "stays") })
				}
				pass(13 * time.Millisecond)
				cancel()
				all.Wait()
				keys := map[string]int{}
				for _, call := range limiter.Calls("Check") {
					keys[call.Request.(*sluicev1.CheckRequest).GetKey()]++
				}
				want := 0
				if connecting == 0 {
					want = 4
				}
				if keys["gone"] != want || keys["stays"] != 2 {
					t.Errorf("sent: %v, want %d of those who went and 2 of those who stayed", keys, want)
				}
			})
		})
	}
}

// A message of many checks has their request ids, but cannot have the metadata of one of them.
func TestMetadataNeedsACallOfItsOwn(t *testing.T) {
	const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-"
	for name, test := range map[string]struct {
		metadata []string // name and value
		id       string
		shares   bool
	}{
		"nothing":                {nil, "", true},
		"a request id":           {nil, "req-1", true},
		"a sampled trace":        {[]string{"traceparent", parent + "01"}, "", false},
		"other flags too":        {[]string{"traceparent", parent + "03"}, "", false},
		"a trace, not sampled":   {[]string{"traceparent", parent + "02"}, "", true},
		"what nodes do not read": {[]string{"traceparent", "00-1-2-01"}, "", true},
		"the state of a trace":   {[]string{"tracestate", "a=1"}, "", true},
		"a token":                {[]string{"authorization", "Bearer t"}, "", true},
		"a token and an id":      {[]string{"authorization", "Bearer t"}, "req-2", true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				ctx := client.WithRequestID(metadata.AppendToOutgoingContext(t.Context(), test.metadata...), test.id)
				if _, err := newClient(t, limiter).Check(ctx, client.CheckRequest{Key: "k"}); err != nil {
					t.Fatal(err)
				}
				if call := limiter.Calls("Check")[0]; call.Stream != test.shares || call.RequestID != test.id {
					t.Errorf("by stream %v with the request id %q, want %v and %q", call.Stream, call.RequestID, test.shares, test.id)
				}
			})
		})
	}
}

// Many callers share a message, and each keeps its own request id.
func TestChecksOfAMessageKeepTheirRequestIDs(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Before("Check", func(_ context.Context, req proto.Message) error {
			return status.Error(codes.InvalidArgument, "/key: refused for "+req.(*sluicev1.CheckRequest).GetRequestId())
		})
		c := newClient(t, limiter, client.WithTimeout(time.Minute), slowDial(limiter, 500*time.Millisecond))
		var all sync.WaitGroup
		for i := range 10 {
			all.Go(func() {
				ctx, want := t.Context(), ""
				if i%2 == 0 {
					want = fmt.Sprint("req-", i)
					ctx = client.WithRequestID(ctx, want)
				}
				var e *client.Error
				if _, err := c.Check(ctx, client.CheckRequest{Key: "k"}); !errors.As(err, &e) || e.RequestID != want || e.Message != "/key: refused for "+want {
					t.Errorf("the check of request %q failed with %v", want, err)
				}
			})
		}
		all.Wait()
		for _, call := range limiter.Calls("Check") {
			if call.Sequence != 1 {
				t.Errorf("a check came in message %d: not what is to be tested", call.Sequence)
			}
		}
	})
}

// An error about one check of a shared message reads as if the check had been sent alone.
func TestErrorsNameTheCallersField(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		refuse := func(context.Context, proto.Message) error {
			return status.Error(codes.InvalidArgument, "/checks/17/tier: no such tier")
		}
		limiter.Before("Check", refuse)
		c := newClient(t, limiter)
		var e *client.Error
		if _, err := c.Check(t.Context(), client.CheckRequest{Key: "k"}); !errors.As(err, &e) || e.Message != "/tier: no such tier" {
			t.Errorf("Check: %v", err)
		}
	})
}
