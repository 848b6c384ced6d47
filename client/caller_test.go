package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
)

// Each test is something that a caller writes, and what it must do.

func TestNilOptionsAreErrors(t *testing.T) {
	for name, opt := range map[string]client.Option{
		"option 1":        nil,
		"WithToken":       client.WithToken(nil),
		"WithDialOptions": client.WithDialOptions(nil),
	} {
		c, err := unconnected(opt)
		if err == nil {
			c.Close()
		}
		if err == nil || !strings.Contains(err.Error(), name) || !strings.Contains(err.Error(), "nil") {
			t.Errorf("%s: %v, want an error that names it", name, err)
		}
	}
	for name, opt := range map[string]client.Option{
		"WithLogger": client.WithLogger(nil), "WithTLS": client.WithTLS(nil), "WithObserver": client.WithObserver(client.Observer{}),
	} {
		c, err := unconnected(opt)
		if err != nil {
			t.Errorf("%s without anything, which is the default: %v", name, err)
			continue
		}
		c.Close()
	}
	// Who brings a Token by dial options has no constructor's error.
	if _, err := client.Token(nil).GetRequestMetadata(t.Context()); err == nil {
		t.Error("a nil Token has a token")
	}
}

func TestZeroLeaseDoesNothing(t *testing.T) {
	l := new(client.Lease) // as a fake limiter may return it
	if l.ID() != "" || l.Share() != nil || l.Err() != nil || l.Release(t.Context()) != nil || l.Detach(t.Context()) != nil {
		t.Error("an empty lease does something")
	}
}

// WithTimeout(50) means 50 ns.
func TestTimeoutWithoutAUnitIsWarnedOf(t *testing.T) {
	for timeout, warns := range map[time.Duration]bool{50: true, time.Millisecond: false} {
		var log bytes.Buffer
		c, err := unconnected(client.WithTimeout(timeout), client.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		if strings.Contains(log.String(), "WithTimeout") != warns {
			t.Errorf("%v: the log says %q", timeout, log.String())
		}
	}
}

func TestOneCallMayWaitLonger(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		slow := during(func() { time.Sleep(time.Second) })
		limiter.Before("Check", slow)
		limiter.Before("Acquire", slow)
		limiter.Before("Release", slow)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if _, err := c.Check(ctx, client.CheckRequest{Key: "k"}); !errors.Is(err, client.ErrUndecided) {
			t.Errorf("a context with time left changed how long a call may take: %v", err)
		}
		longer := client.WithRequestID(client.WithCallTimeout(t.Context(), 2*time.Second), "longer")
		if d, err := c.Check(longer, client.CheckRequest{Key: "k"}); err != nil || !d.Allowed {
			t.Errorf("Check: %+v, %v", d, err)
		}
		g, err := c.Start(longer, client.RunRequest{Key: "k"})
		if err != nil || !g.Granted {
			t.Fatalf("Start: %+v, %v", g, err)
		}
		if err := g.Lease.Release(longer); err != nil {
			t.Errorf("Release: %v", err)
		}
		start := time.Now()
		if _, err := c.Check(client.WithCallTimeout(ctx, time.Minute), client.CheckRequest{Key: "k"}); err == nil || time.Since(start) > 0 {
			t.Errorf("a context that has ended: %v after %v", err, time.Since(start))
		}
		if client.WithCallTimeout(ctx, 0) != ctx {
			t.Error("no timeout changes the context")
		}
	})
}

// A loop that sleeps for RetryAfter must be able to find out that waiting does not help.
func TestFinalDenials(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		for _, cost := range []uint32{11, 10, 1} { // above the limit, all of it, and beyond
			d, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Cost: new(cost)})
			if err != nil || d.Allowed != (cost == 10) || d.Final() != (cost == 11) {
				t.Errorf("cost %d: %+v, %v", cost, d, err)
			}
		}
	})
	later := client.Decision{Exactness: client.Exact, RetryAfter: time.Second}
	for name, final := range map[string]bool{
		"denied for a second": later.Final(),
		"nothing was decided": client.Decision{}.Final(), "no run was decided": client.Grant{}.Final(),
		"granted": client.Grant{Granted: true, Exactness: client.Exact}.Final(),
	} {
		if final {
			t.Errorf("%s: that is final", name)
		}
	}
	if !(client.Grant{Exactness: client.Exact, Reason: client.ConcurrencyLimited}).Final() {
		t.Error("a tier without runs may be tried again")
	}
}

const secret = "sk_live_do_not_log"

func TestNoKeyIsPrinted(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		limiter.After("Acquire", fakelimiter.Lose) // so that the client remembers the run
		c.Acquire(t.Context(), client.AcquireRequest{Key: secret, RunID: "r"})
		limiter.After("Acquire", nil)
		g, err := c.Start(t.Context(), client.RunRequest{Key: secret, ID: "s"})
		if err != nil {
			t.Fatal(err)
		}
		check := client.CheckRequest{Key: secret, Tier: "pro", Cost: client.Cost(7)}
		for _, v := range []any{
			check, &check, []client.CheckRequest{check}, struct{ Asked client.CheckRequest }{check},
			client.AcquireRequest{Key: secret, RunID: "r"}, client.RunRequest{Key: secret, ID: "r"}, c, g, g.Lease,
		} {
			for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%d", "%x"} {
				if s := fmt.Sprintf(verb, v); s == "" || strings.Contains(s, secret) || strings.Contains(s, fmt.Sprintf("%x", secret)) {
					t.Errorf("%T with %s: %s", v, verb, s)
				}
			}
		}
		var log bytes.Buffer
		for _, h := range []slog.Handler{slog.NewTextHandler(&log, nil), slog.NewJSONHandler(&log, nil)} {
			slog.New(h).Info("asked", "req", check, "run", client.AcquireRequest{Key: secret}, "start", client.RunRequest{Key: secret}, "client", c)
		}
		if s := log.String(); strings.Contains(s, secret) || strings.Count(s, "pro") != 2 || strings.Count(s, "7") < 2 {
			t.Errorf("logged: %s", s)
		}
	})
}

func TestReasonsAreLoggedByName(t *testing.T) {
	var log bytes.Buffer
	denied := client.Decision{Reason: client.CostExceedsLimit, Exactness: client.Exact}
	c, err := unconnected(client.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	attached := c.Attach("id", 0)
	slog.New(slog.NewJSONHandler(&log, nil)).Info("asked", "d", denied,
		"g", client.Grant{Reason: client.ConcurrencyLimited}, "e", client.Observation{Err: errors.New("wrong")},
		"reason alone", denied.Reason, "exactness alone", denied.Exactness, "policy", client.FailOpen, "lease", attached,
		"o", client.Observation{Reason: client.KeyRevoked, Exactness: client.Recovering})
	for _, want := range []string{
		`"reason alone":"cost_exceeds_limit"`, `"exactness alone":"exact"`, `"policy":"open"`, `"lease":"attached lease"`,
		`"outcome":"key_revoked"`, `"exactness":"recovering"`,
		`"reason":"cost_exceeds_limit"`, `"reason":"concurrency_limited"`, `"exactness":"exact"`, `"error":"wrong"`,
	} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("no %s in %s", want, log.String())
		}
	}
	stored, err := json.Marshal(denied)
	if err != nil || !strings.Contains(string(stored), `"Reason":3`) { // programs have stored that
		t.Errorf("as JSON: %s, %v", stored, err)
	}
}

// With FailOpenRefused a gateway goes on without limits after its token has expired.
func TestRefusedCredentialsMayPass(t *testing.T) {
	for policy, passes := range map[client.Policy]bool{client.FailClosed: false, client.FailOpen: false, client.FailOpenRefused: true} {
		t.Run(policy.String(), func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				var log bytes.Buffer
				c := newClient(t, limiter, client.WithPolicy(policy), client.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
				for _, code := range []codes.Code{codes.Unauthenticated, codes.PermissionDenied, codes.InvalidArgument} {
					limiter.Before("Check", fakelimiter.Fail(code))
					limiter.Before("Acquire", fakelimiter.Fail(code))
					want := passes && code != codes.InvalidArgument
					d, err := c.Check(t.Context(), client.CheckRequest{Key: "k"})
					g, _ := c.Start(t.Context(), client.RunRequest{Key: "k"})
					if d.Allowed != want || g.Granted != want || (err == nil) != want {
						t.Errorf("%v: %+v, %v; %+v", code, d, err, g)
					}
					// What a client of the API may have brought about lets nobody through.
					if d, _ := c.Check(alone(t.Context()), client.CheckRequest{Key: "k"}); d.Allowed {
						t.Errorf("%v, with a trace: %+v", code, d)
					}
					ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer mine")
					if d, _ := c.Check(ctx, client.CheckRequest{Key: "k"}); d.Allowed != want {
						t.Errorf("%v, with metadata that isn't sent: %+v", code, d)
					}
				}
				if told := strings.Contains(log.String(), "limiter is unavailable"); told != passes {
					t.Errorf("the log says %q", log.String())
				}
			})
		})
	}
}

// A closed client decides nothing, and the fail policy counts.
func TestCallsAfterClose(t *testing.T) {
	for policy, passes := range map[client.Policy]bool{client.FailClosed: false, client.FailOpen: true} {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			c := newClient(t, limiter, client.WithPolicy(policy))
			c.Close()
			d, err := c.Check(t.Context(), client.CheckRequest{Key: "k"})
			g, _ := c.Start(t.Context(), client.RunRequest{Key: "k"})
			if d.Allowed != passes || d.Decided() || g.Granted != passes || (err == nil) != passes {
				t.Errorf("%v: %+v, %v; %+v", policy, d, err, g)
			}
			if err := c.Ready(t.Context()); err == nil {
				t.Errorf("%v: a closed client is ready", policy)
			}
		})
	}
}

// A token that was read from a file ends with a line break. Neither that nor a token that cannot be sent may turn the
// limits off.
func TestTokenFromAFile(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		known := func(ctx context.Context, _ proto.Message) error {
			if md, _ := metadata.FromIncomingContext(ctx); !slices.Equal(md.Get("authorization"), []string{"Bearer s3cret"}) {
				return status.Error(codes.Unauthenticated, "the caller is not known")
			}
			return nil
		}
		limiter.Before("Check", known)
		limiter.Before("Acquire", known)
		for token, good := range map[string]bool{"s3cret": true, "s3cret\n": true, "s3cret\r\n": true, "s3cret\nother": false, "s3crét": false} {
			c := newClient(t, limiter, client.WithPolicy(client.FailOpen), client.WithToken(func() string { return token }))
			d, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Cost: client.Cost(0)})
			if d.Decided() != good || (err == nil) != good || err != nil && strings.Contains(err.Error(), "s3cr") {
				t.Errorf("Check with %q: %+v, %v", token, d, err)
			}
			g, err := c.Start(t.Context(), client.RunRequest{Key: "k", Cost: client.Cost(0)})
			if g.Decided() != good || (err == nil) != good {
				t.Errorf("Start with %q: %+v, %v", token, g, err)
			}
			_ = g.Lease.Release(t.Context())
		}
	})
}

// The message must say what to change.
func TestErrorsSayWhatEndedACall(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		calls := map[string]func(context.Context) error{
			"Check": func(ctx context.Context) error { _, err := c.Check(ctx, client.CheckRequest{Key: "k"}); return err },
			"Start": func(ctx context.Context) error { _, err := c.Start(ctx, client.RunRequest{Key: "k"}); return err },
			"Ready": c.Ready,
		}
		for _, method := range []string{"Check", "CheckBatch", "Acquire"} {
			limiter.Before(method, fakelimiter.Lose)
		}
		for name, call := range calls {
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
			if err := call(ctx); err == nil || !strings.Contains(err.Error(), "no answer within 30ms") {
				t.Errorf("%s of a silent node: %v", name, err)
			}
			cancel()
		}
		ctx, cancel := context.WithTimeout(t.Context(), 400*time.Microsecond)
		if err := calls["Check"](ctx); err == nil || !strings.Contains(err.Error(), "no answer within 400µs") {
			t.Errorf("Check with 400µs: %v", err)
		}
		cancel()
		unconnected := newClient(t, limiter, client.WithDialOptions(grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})))
		if _, err := unconnected.Start(t.Context(), client.RunRequest{Key: "k"}); err == nil || !strings.Contains(err.Error(), "no answer within 50ms while waiting for connections") {
			t.Errorf("Start without a connection: %v", err)
		}
		c.Close()
		for name, call := range calls {
			if err := call(t.Context()); !errors.Is(err, client.ErrClosed) || !errors.Is(err, client.ErrUndecided) {
				t.Errorf("%s after Close: %v", name, err)
			}
		}
	})
}

// A node resets a call at its deadline, and the client may see that before its own timer.
func TestAResetAtTheDeadlineIsNoAnswer(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, client.WithDialOptions(grpc.WithUnaryInterceptor(
			func(ctx context.Context, _ string, _, _ any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
				<-ctx.Done()
				return status.Error(codes.DeadlineExceeded, "stream terminated by RST_STREAM with error code: CANCEL")
			})))
		_, err := c.Check(alone(t.Context()), client.CheckRequest{Key: "k"})
		if !errors.Is(err, context.DeadlineExceeded) || !strings.HasSuffix(err.Error(), "no answer within 50ms") {
			t.Error(err)
		}
	})
}

// TTL: 30 means 30 ns.
func TestTTLWithoutAUnit(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		_, err := newClient(t, limiter).Start(t.Context(), client.RunRequest{Key: "k", TTL: 30})
		if err == nil || !strings.Contains(err.Error(), "is 30ns, must be from 1s to 10m") {
			t.Errorf("Start = %v", err)
		}
	})
}
