package gateway_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/proto/autherror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// The first address is that of a node that is down.
const twoNodes, secondNode = "127.0.0.1:7001,127.0.0.1:7002", "127.0.0.1:7002"

// A rollout is a new gateway, and the network on which it looks for the nodes.
type rollout struct {
	t         *testing.T
	network   memnet.Network
	readiness gateway.Readiness
	gateway   *gateway.Gateway
	log       testlog.Log
}

type acceptingNode struct {
	sluicev1.UnimplementedRateLimiterServiceServer
}

func (acceptingNode) CheckBatch(context.Context, *sluicev1.CheckBatchRequest) (*sluicev1.CheckBatchResponse, error) {
	return new(sluicev1.CheckBatchResponse), nil
}

func (r *rollout) startNode(options ...grpc.ServerOption) (*grpc.Server, *health.Server) {
	lis, err := r.network.Listen(secondNode)
	if err != nil {
		r.t.Fatal(err)
	}
	node, status := grpc.NewServer(options...), health.NewServer()
	sluicev1.RegisterRateLimiterServiceServer(node, acceptingNode{})
	healthgrpc.RegisterHealthServer(node, status)
	go node.Serve(lis)
	r.t.Cleanup(node.Stop)
	return node, status
}

// startGateway calls the nodes with TLS, unless trust is nil.
func (r *rollout) startGateway(cfg config.Config, trust *tls.Config) {
	r.gateway = newRig(r.t, setup{config: func(c *config.Config) { c.LimitingOff = cfg.LimitingOff }}).gateway
	options := []client.Option{
		client.WithDialOptions(grpc.WithContextDialer(r.network.Dial)), client.WithLogger(slog.New(slog.DiscardHandler)), r.readiness.ClientOption(),
	}
	if r.readiness.UsesTLS = trust != nil; trust != nil {
		options = append(options, client.WithTLS(trust))
	}
	limiter, err := client.New(twoNodes, options...)
	if err != nil {
		r.t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { r.readiness.Run(r.t.Context(), limiter, &cfg, r.log.Logger(slog.LevelInfo)) })
	r.t.Cleanup(func() {
		running.Wait()
		limiter.Close()
	})
}

// wantAfter checks why the gateway is not ready after a while. An empty text means that it is.
func (r *rollout) wantAfter(wait time.Duration, text string) {
	r.t.Helper()
	time.Sleep(wait)
	if got := r.readiness.NotReady(r.gateway); !strings.Contains(got, text) || (got == "") != (text == "") {
		r.t.Errorf("not ready: %q, want %q", got, text)
	}
}

func TestAGatewayIsReadyFromTheFirstNodeThatCanDecide(t *testing.T) {
	runInBubble(t, "fail closed", func(t *testing.T) {
		r := &rollout{t: t}
		r.startGateway(config.Config{Fail: client.FailClosed}, nil)
		r.wantAfter(0, "connecting")
		r.wantAfter(50*time.Second, "no node has accepted")
		if warnings := r.log.Lines("requests get 503"); len(warnings) != 1 {
			t.Errorf("the warnings are %q", warnings)
		}
		node, status := r.startNode()
		status.SetServingStatus("", healthgrpc.HealthCheckResponse_NOT_SERVING)
		r.wantAfter(time.Minute, "no node has accepted")
		status.SetServingStatus("", healthgrpc.HealthCheckResponse_SERVING)
		r.wantAfter(5*time.Second, "")
		node.Stop()
		r.wantAfter(time.Minute, "")
	})
	runInBubble(t, "fail open", func(t *testing.T) {
		r := &rollout{t: t}
		r.startGateway(config.Config{Fail: client.FailOpen}, nil)
		r.wantAfter(time.Second, "connecting")
		r.wantAfter(2*time.Second, "")
		r.log.Await(t, "the gateway fails open")
	})
	runInBubble(t, "limiting off", func(t *testing.T) {
		r := &rollout{t: t}
		r.startGateway(config.Config{Fail: client.FailClosed, LimitingOff: true}, nil)
		r.wantAfter(0, "")
	})
}

func TestARejectedGatewayIsNotReadyEvenIfItFailsOpen(t *testing.T) {
	pair := pkitest.New(t, "ca").Issue("127.0.0.1")
	certificate, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	withTLS := func(auth tls.ClientAuthType) grpc.ServerOption {
		return grpc.Creds(credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{certificate}, ClientAuth: auth}))
	}
	needsToken := grpc.UnaryInterceptor(func(context.Context, any, *grpc.UnaryServerInfo, grpc.UnaryHandler) (any, error) {
		return nil, autherror.Status(secure.ErrUnknown)
	})
	for name, c := range map[string]struct {
		node  grpc.ServerOption
		trust *tls.Config
		log   string
	}{
		"wrong token":           {needsToken, nil, `meanwhile="requests get 500" remedy="check that --token-file`},
		"no TLS":                {withTLS(tls.NoClientCert), nil, `requires TLS.*add --tls.*remedy=".*check that the --tls-\* flags`},
		"needless TLS":          {grpc.EmptyServerOption{}, new(tls.Config), `speaks plain text`},
		"wrong CA":              {withTLS(tls.NoClientCert), &tls.Config{RootCAs: x509.NewCertPool()}, `x509: `},
		"no client certificate": {withTLS(tls.RequireAnyClientCert), &tls.Config{InsecureSkipVerify: true}, `client certificate`},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := &rollout{t: t}
			node, _ := r.startNode(c.node)
			r.startGateway(config.Config{Fail: client.FailOpen}, c.trust)
			r.wantAfter(10*time.Second, "no node has accepted")
			if !regexp.MustCompile(c.log).MatchString(r.log.String()) {
				t.Errorf("the log is %q, want %s", &r.log, c.log)
			}
			node.Stop()
			r.wantAfter(time.Minute, "no node has accepted")
		})
	}
}
