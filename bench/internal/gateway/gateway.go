package gateway

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/bench/internal/audit"
	"github.com/overten/sluice/client"
	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A Gateway asks for one unit of the key with a number, and logs its tries and their answers.
type Gateway interface {
	Check(ctx context.Context, key int)
}

// A Desk is what all gateways of one cluster share.
type Desk struct {
	Keys *Keys
	Tier string // that Fill, Drain, Inspect and workers name; "": the default one
	Log  *audit.Log

	defaultTier string // Inspect names it, or the node would query all others for each key's tier
	idempotent  bool   // Fill sends each key's name as the idempotency key, so a second Fill repeats the first
}

// Aware is a gateway with the Go client, which knows where keys are decided.
type Aware struct {
	*Desk
	*client.Client
	group int
}

// OpenAware opens such a gateway, whose calls are logged as those of a group, with a deadline.
// The target and further options are as client.New takes them.
func (d *Desk) OpenAware(target string, group int, deadline time.Duration, opts ...client.Option) (*Aware, error) {
	t := &tap{Desk: d}
	c, err := client.New(target, append([]client.Option{
		client.WithTimeout(deadline),
		client.WithLogger(slog.New(slog.DiscardHandler)),
		client.WithDialOptions(grpc.WithChainStreamInterceptor(t.stream), grpc.WithChainUnaryInterceptor(t.unary)),
	}, opts...)...)
	if err != nil {
		return nil, err
	}
	return &Aware{Desk: d, Client: c, group: group}, nil
}

// Check asks for one unit of a key.
func (g *Aware) Check(ctx context.Context, key int) {
	began := g.Log.Now()
	d, err := g.Client.Check(ctx, client.CheckRequest{Key: g.Keys.Names[key]})
	c := audit.Call{Key: key, Group: g.group, Units: 1, Began: began, Ended: g.Log.Now(), Cached: d.Cached, Err: err}
	switch {
	case err != nil:
		c.Outcome, c.Overloaded = audit.Failed, errors.Is(err, client.ErrOverloaded)
	case d.Allowed:
		c.Outcome = audit.Allowed
	default:
		c.Outcome = audit.Denied
	}
	g.Log.Call(c)
}

// Plain is a gateway in any language: it has gRPC and a list of addresses.
type Plain struct {
	*Desk
	*Circle
	group    int
	deadline time.Duration
	turn     atomic.Uint32
}

// OpenPlain returns such a gateway, which asks through c. Its calls are logged as those of a group, and have a deadline.
func (d *Desk) OpenPlain(c *Circle, group int, deadline time.Duration) *Plain {
	return &Plain{Desk: d, Circle: c, group: group, deadline: deadline}
}

// Check asks for one unit of a key.
func (g *Plain) Check(ctx context.Context, key int) {
	c := audit.Call{Key: key, Group: g.group, Units: 1, Began: g.Log.Now()} // before its deadline begins: it can't seem to fail early
	ctx, cancel := context.WithTimeout(ctx, g.deadline)
	defer cancel()
	c.Err = g.Ask(ctx, int(g.turn.Add(1)), func(ctx context.Context, address string, node sluicev1.RateLimiterServiceClient) error {
		try := g.Log.Send(key, address, 1)
		resp, err := node.Check(ctx, &sluicev1.CheckRequest{Key: g.Keys.Names[key]})
		if err != nil && (ctx.Err() != nil || status.Code(err) == codes.DeadlineExceeded) { // whichever side's clock was first
			c.Outcome = audit.Failed // without an answer
			return err
		}
		c.Overloaded = c.Overloaded || rpcerror.IsOverloaded(err)
		var degraded bool
		c.Outcome, degraded = outcomeOf(resp.GetDecision())
		g.Log.Answer(try, c.Outcome, degraded)
		return err
	})
	c.Ended = g.Log.Now()
	g.Log.Call(c)
}
