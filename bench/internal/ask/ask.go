// Package ask asks limiters for decisions, each by its own protocol. Where it can, it writes requests and reads answers as bytes,
// without a client library, so that most of the machine is left to the servers.
package ask

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/overten/sluice/client"
)

const (
	Limit     = 600 // what a key may use in a minute, with each limiter
	KeyLength = 32  // bytes
)

// An Asker asks for one unit of each key, and returns how many were denied. One goroutine at a time may call it.
type Asker func(ctx context.Context, keys []string) (denied int, err error)

// A Way returns the Asker of worker i, for keys of a tier. A connection that this Asker has for itself is closed when ctx ends.
type Way func(ctx context.Context, i int, tier string) Asker

// Config says whom to ask, and how.
type Config struct {
	Via     string        // see Connect
	Addrs   []string      // of gRPC, or of Redis
	HTTP    []string      // addresses, over which the workers are spread
	Conns   int           // how many gRPC connections the workers share, spread over Addrs
	Workers int           // how many connections to Redis they share
	Tier    string        // for httplimit, which ignores the tier of an Asker
	Timeout time.Duration // of the Go client
}

// Connect returns the Way that c names. The connections that its Askers share last as long as the process. These are the
// values of c.Via:
//
//	call        Check, or CheckBatch for several keys
//	stream      CheckStream
//	client      the Go client's Check, or for several keys a CheckBatch at each of their leaders
//	client_run  the Go client's Acquire and Release, which count as one decision
//	httplimit   the Go client's middleware, which gives each request an id
//	lease       Acquire, Renew and Release, which count as one decision
//	acquire     Acquire alone, of a lease that expires after a second
//	ratelimit   Envoy's rate limit service
//	ext_authz   Envoy's external authorization
//	http        GET /v1/auth
//	gubernator  Gubernator's GetRateLimits
//	redis_rate  the library of that name, which runs a script in Redis
//	semaphore   the three calls of lease, to a Semaphore in Redis
//	redis_run   the two calls of client_run, to a Semaphore in Redis
func Connect(c Config) (Way, error) {
	switch c.Via {
	case "http":
		if len(c.HTTP) == 0 {
			return nil, errors.New("via: the target has no HTTP port")
		}
		return func(ctx context.Context, i int, _ string) Asker {
			return (&httpConn{address: c.HTTP[i%len(c.HTTP)], open: ctx}).ask
		}, nil
	case "redis_rate":
		pool := newRedisPool(c)
		return func(context.Context, int, string) Asker { return byRedisRate(pool) }, nil
	case "semaphore", "redis_run":
		pool := newRedisPool(c)
		return func(_ context.Context, _ int, tier string) Asker {
			return bySemaphore(pool, tier, c.Via == "semaphore")
		}, nil
	case "client":
		gateway, err := newClient(c)
		sharedRing := sync.OnceValues(func() (*ring, error) { return readRing(c.Addrs[0]) })
		return func(_ context.Context, _ int, tier string) Asker { return byClient(gateway, sharedRing, tier) }, err
	case "client_run":
		gateway, err := newClient(c)
		return func(_ context.Context, _ int, tier string) Asker { return byClientRun(gateway, tier) }, err
	case "httplimit":
		gateway, err := newClient(c)
		if err != nil {
			return nil, err
		}
		shared, err := byMiddleware(gateway, c.Tier)
		return func(context.Context, int, string) Asker { return shared }, err
	}
	askers := make([]func(tier string) Asker, c.Conns)
	for i := range askers {
		conn, err := Dial(c.Addrs[i%len(c.Addrs)])
		if err != nil {
			return nil, err
		}
		if askers[i], err = overGRPC(c.Via, conn); err != nil {
			return nil, err
		}
	}
	return func(_ context.Context, i int, tier string) Asker { return askers[i%len(askers)](tier) }, nil
}

// overGRPC returns a function that makes Askers over conn for keys of a tier. via is as for Connect.
func overGRPC(via string, conn *grpc.ClientConn) (func(tier string) Asker, error) {
	switch via {
	case "call":
		return func(tier string) Asker { return byCall(conn, tier) }, nil
	case "stream":
		s, err := openStream(conn)
		return s.asker, err
	case "lease":
		return func(tier string) Asker { return byLease(conn, tier) }, nil
	case "acquire":
		return func(tier string) Asker { return byAcquire(conn, tier) }, nil
	}
	p, ok := map[string]protocol{"ratelimit": envoy(), "ext_authz": authz(), "gubernator": gubernator()}[via]
	if !ok {
		return nil, fmt.Errorf("via: there is no way %q to ask", via)
	}
	return func(string) Asker { return p.over(conn) }, nil
}

// Dial returns a gRPC connection in plain text. It does not wait for the server.
func Dial(address string) (*grpc.ClientConn, error) {
	return grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64<<20)))
}

// newClient returns a Go client of the nodes at c.Addrs, which it learns from the first.
func newClient(c Config) (*client.Client, error) {
	return client.New(c.Addrs[0], client.WithTimeout(c.Timeout), client.WithLogger(slog.New(slog.DiscardHandler)))
}

// newRedisPool returns a client of the Redis at c.Addrs, with a connection for each worker.
func newRedisPool(c Config) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: c.Addrs[0], PoolSize: c.Workers, Protocol: 2})
}
