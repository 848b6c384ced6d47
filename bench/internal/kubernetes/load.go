package kubernetes

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"github.com/overten/sluice/bench/internal/audit"
	"github.com/overten/sluice/bench/internal/gateway"
	"github.com/overten/sluice/bench/internal/verdict"
	"github.com/overten/sluice/client"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// The tier of all keys. Its window is longer than a step, so that units beyond the limit still count at the end.
const (
	limit  = gateway.Limit
	window = 10 * time.Minute
)

// ready is the line that the load prints when it runs at its full rate.
const ready = "ready"

// tokenVariable is the environment variable with the token for the admin port.
const tokenVariable = "ADMIN_TOKEN"

// load makes load until in has a line or ends, and writes the result to out in JSON.
func load(ctx context.Context, args []string, in io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet(loadCommand, flag.ContinueOnError)
	prefix := flags.String("prefix", "key", "what keys begin with: another one for each step")
	keys := flags.Int("keys", 1000, "")
	rate := flags.Int("rate", 200, "calls a second")
	anyNode := flags.String("service", "sluice:7070", "address of any node")
	nodes := flags.String("nodes", "dns:///sluice-nodes:7070", "target of the Go client")
	operators := flags.String("admin", "dns:///sluice-admin:7090", "target of the operators' port")
	secure := flags.Bool("tls", false, "speak TLS on the gateways' ports")
	if err := flags.Parse(args); err != nil {
		return err
	}
	encryption := grpc.WithTransportCredentials(insecure.NewCredentials())
	if *secure {
		authority, err := credentials.NewClientTLSFromFile(authorityFile, nodeName)
		if err != nil {
			return err
		}
		encryption = grpc.WithTransportCredentials(authority)
	}
	admin, err := grpc.NewClient(*operators, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64<<20)),
		grpc.WithPerRPCCredentials(client.Token(func() string { return os.Getenv(tokenVariable) })))
	if err != nil {
		return err
	}
	defer admin.Close()
	l, err := gateway.Open(ctx, gateway.Config{
		Target: *nodes, ClientOptions: []client.Option{client.WithDialOptions(encryption)},
		Addresses:   []string{*anyNode, *anyNode},
		DialOptions: []grpc.DialOption{encryption, grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 2 * time.Second})},
		DefaultTier: "trial",
		Prefix:      *prefix, Keys: *keys, Window: window, Rate: *rate, Seed: rand.Uint64(),
	})
	if err != nil {
		return fmt.Errorf("before the step: %w", err)
	}
	defer l.Close()
	if err := runUntilLine(ctx, l, in, out); err != nil {
		return err
	}
	evidence, err := l.Audit(ctx, l.Circle, []adminv1.AdminServiceClient{adminv1.NewAdminServiceClient(admin)})
	if err != nil {
		return err
	}
	r := verdict.Result{Window: window}
	r.Add(evidence, verdict.Bounds{}, 0, audit.Never)
	return json.NewEncoder(out).Encode(r)
}

// runUntilLine prints the line ready to out, and runs l until in has a line or ends.
func runUntilLine(ctx context.Context, l *gateway.Load, in io.Reader, out io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	released := make(chan error, 1)
	go func() { released <- l.Run(ctx) }()
	go func() {
		defer cancel()
		_, _ = bufio.NewReader(in).ReadString('\n') // or the end of the input
	}()
	_, err := fmt.Fprintln(out, ready)
	return errors.Join(err, <-released)
}
