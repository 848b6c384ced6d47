package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/address"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// nodeFlags say which nodes a command asks, and how it prints the answer.
type nodeFlags struct {
	addr    string
	timeout time.Duration
	output  outputFlag
	dial    dialFlags

	flag      string // the name of addr's flag, with dashes
	callers   string // whom the port is for: gateways or operators
	usualPort string // its number by default
}

// addForGateways defines on cmd the flags of a command that asks the port for gateways.
func (f *nodeFlags) addForGateways(cmd *cobra.Command) {
	f.flag, f.callers, f.usualPort = "--addr", "gRPC", "7070"
	cmd.Flags().StringVar(&f.addr, "addr", usualGRPC, "`address` of any node's gRPC port, or a comma-separated list of nodes in one cluster")
	cmd.Flags().DurationVar(&f.timeout, "timeout", 2*time.Second, "how long to wait for a response")
	f.output.add(cmd)
	f.dial.add(cmd.Flags(), "")
}

// addForOperators defines on cmd the flags of a command that asks the port for operators.
func (f *nodeFlags) addForOperators(cmd *cobra.Command) {
	f.flag, f.callers, f.usualPort = "--admin", "admin", "7090"
	cmd.Flags().StringVar(&f.addr, "admin", usualAdmin, "`address` of any node's admin port, or a comma-separated list to try in order")
	cmd.Flags().DurationVar(&f.timeout, "timeout", 5*time.Second, "how long to wait for a response")
	f.output.add(cmd)
	f.dial.add(cmd.Flags(), "admin-")
}

// targets returns the nodes' addresses, at least one, or an error that names the flag if one of them, or --output, is wrong. It
// connects to nothing. addForGateways or addForOperators must have been called.
func (f *nodeFlags) targets() ([]string, error) {
	if err := f.output.check(); err != nil {
		return nil, err
	}
	targets, err := address.Targets(f.addr, f.dial.target(f.usualPort))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.flag, err)
	}
	return targets, nil
}

// dialOptionsKey is the context key under which tests pass a command further []grpc.DialOption.
type dialOptionsKey struct{}

// withDialOptions returns a context in which commands connect to nodes with these additional options.
func withDialOptions(ctx context.Context, options ...grpc.DialOption) context.Context {
	return context.WithValue(ctx, dialOptionsKey{}, options)
}

func extraDialOptions(ctx context.Context) []grpc.DialOption {
	options, _ := ctx.Value(dialOptionsKey{}).([]grpc.DialOption)
	return options
}

// newClient returns a Go client of the nodes, which logs to log. An error names the flag that is wrong. It does not wait
// for a connection. The caller must close the client, and pass its errors through explainClient.
func (f *nodeFlags) newClient(ctx context.Context, log slog.Handler) (*client.Client, error) {
	if _, err := f.targets(); err != nil {
		return nil, err
	}
	options, err := f.dial.clientOptions(slog.Default())
	if err != nil {
		return nil, err
	}
	return client.New(f.addr, append(options, client.WithDialOptions(extraDialOptions(ctx)...),
		client.WithTimeout(f.timeout), client.WithLogger(slog.New(log)))...)
}

// withAdmin returns a RunE for cobra, which calls run with a client of the nodes that f names, and closes that client when run
// returns. Each call of admin tries one node after the other, ends within --timeout, and has errors that are worded for people.
func (f *nodeFlags) withAdmin(run func(cmd *cobra.Command, args []string, admin adminv1.AdminServiceClient) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		nodes, err := f.connect(cmd.Context())
		if err != nil {
			return err
		}
		defer nodes.Close()
		return run(cmd, args, adminv1.NewAdminServiceClient(nodes))
	}
}

// nodeConns are connections to the nodes that flags name, at least one, for generated gRPC clients.
//
// gRPC's pick_first would stay with a node that froze after it was connected, and with a port that lacks the service. Its
// error would name the cause for only one of the nodes.
type nodeConns struct {
	flags *nodeFlags
	conns []*grpc.ClientConn
}

// connect returns connections to the nodes. An error names the flag that is wrong. It does not wait for a connection. The
// caller must close the result.
func (f *nodeFlags) connect(ctx context.Context) (*nodeConns, error) {
	targets, err := f.targets()
	if err != nil {
		return nil, err
	}
	options, err := f.dial.grpcOptions()
	if err != nil {
		return nil, err
	}
	const maxAnswer = 64 << 20 // bytes: a key may have a hundred thousand leases
	options = append(options, grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswer)))
	options = append(options, grpc.WithNoProxy()) // nodes are in the same network: ignore HTTPS_PROXY
	options = append(options, extraDialOptions(ctx)...)
	nodes := &nodeConns{flags: f}
	for _, target := range targets {
		conn, err := grpc.NewClient(target, options...)
		if err != nil {
			nodes.Close()
			return nil, fmt.Errorf("%s: %w", f.flag, err)
		}
		nodes.conns = append(nodes.conns, conn)
	}
	return nodes, nil
}

// Close closes all connections.
func (n *nodeConns) Close() {
	for _, conn := range n.conns {
		_ = conn.Close()
	}
}

// NewStream opens a stream to the first node. It does not try the others.
func (n *nodeConns) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return n.conns[0].NewStream(ctx, desc, method, opts...)
}

// Invoke calls one node after the other until one answers, also with an error. It returns within --timeout: each node gets an
// equal share of the time that is left. The error is a callError, or if no node answers the join of one for each. A node that is
// unreachable, too slow or without the method counts as not answering. So a call may take effect on several nodes.
func (n *nodeConns) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	deadline := time.Now().Add(n.flags.timeout)
	var unanswered []error
	for i, conn := range n.conns {
		ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/time.Duration(len(n.conns)-i))
		err := conn.Invoke(ctx, method, args, reply, opts...)
		cancel()
		if err == nil {
			return nil
		}
		st := status.Convert(err)
		err = callError{n.flags.explainCall(conn.Target(), st), st}
		if code := st.Code(); code != codes.Unavailable && code != codes.DeadlineExceeded && code != codes.Unimplemented {
			return err
		}
		unanswered = append(unanswered, err)
	}
	return errors.Join(unanswered...)
}
