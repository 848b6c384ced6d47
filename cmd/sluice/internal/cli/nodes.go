package cli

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
	"github.com/overten/sluice/internal/socket/address"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// NodeFlags say which nodes a command asks, and how it prints the answer.
type NodeFlags struct {
	addr    string
	timeout time.Duration
	Output  OutputFlag
	dial    DialFlags

	flag      string // the name of addr's flag, with dashes
	callers   string // whom the port is for: gateways or operators
	usualPort string // its number by default
}

// AddForGateways defines on cmd the flags of a command that asks the port for gateways.
func (f *NodeFlags) AddForGateways(cmd *cobra.Command) {
	f.flag, f.callers, f.usualPort = "--addr", "gRPC", "7070"
	cmd.Flags().StringVar(&f.addr, "addr", DefaultGRPC, "`address` of any node's gRPC port, or a comma-separated list of nodes in one cluster")
	cmd.Flags().DurationVar(&f.timeout, "timeout", 2*time.Second, "how long to wait for a response")
	f.Output.Add(cmd)
	f.dial.Add(cmd.Flags(), "")
}

// AddForOperators defines on cmd the flags of a command that asks the port for operators.
func (f *NodeFlags) AddForOperators(cmd *cobra.Command) {
	f.flag, f.callers, f.usualPort = "--admin", "admin", "7090"
	cmd.Flags().StringVar(&f.addr, "admin", DefaultAdmin, "`address` of any node's admin port, or a comma-separated list to try in order")
	cmd.Flags().DurationVar(&f.timeout, "timeout", 5*time.Second, "how long to wait for a response")
	f.Output.Add(cmd)
	f.dial.Add(cmd.Flags(), "admin-")
}

// targets returns the nodes' addresses, at least one, or an error that names the flag if one of them, or --output, is wrong. It
// connects to nothing. AddForGateways or AddForOperators must have been called.
func (f *NodeFlags) targets() ([]string, error) {
	if err := f.Output.Check(); err != nil {
		return nil, err
	}
	targets, err := address.Targets(f.addr, f.dial.Target(f.usualPort))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.flag, err)
	}
	return targets, nil
}

// dialOptionsKey is the context key under which tests pass a command further []grpc.DialOption.
type dialOptionsKey struct{}

// WithDialOptions returns a context in which commands connect to nodes with these additional options.
func WithDialOptions(ctx context.Context, options ...grpc.DialOption) context.Context {
	return context.WithValue(ctx, dialOptionsKey{}, options)
}

func extraDialOptions(ctx context.Context) []grpc.DialOption {
	options, _ := ctx.Value(dialOptionsKey{}).([]grpc.DialOption)
	return options
}

// NewClient returns a Go client of the nodes, which logs to log. An error names the flag that is wrong. It does not wait
// for a connection. The caller must close the client, and pass its errors through ExplainClient.
func (f *NodeFlags) NewClient(ctx context.Context, log slog.Handler) (*client.Client, error) {
	if _, err := f.targets(); err != nil {
		return nil, err
	}
	options, err := f.dial.ClientOptions(slog.Default())
	if err != nil {
		return nil, err
	}
	return client.New(f.addr, append(options, client.WithDialOptions(extraDialOptions(ctx)...),
		client.WithTimeout(f.timeout), client.WithLogger(slog.New(log)))...)
}

// WithAdmin returns a RunE for cobra, which calls run with a client of the nodes that f names, and closes that client when run
// returns. Each call of admin tries one node after the other, ends within --timeout, and has errors that are worded for people.
func (f *NodeFlags) WithAdmin(run func(cmd *cobra.Command, args []string, admin adminv1.AdminServiceClient) error) func(*cobra.Command, []string) error {
	return f.WithNodes(func(cmd *cobra.Command, args []string, nodes *NodeConns) error {
		return run(cmd, args, adminv1.NewAdminServiceClient(nodes))
	})
}

// WithNodes is WithAdmin for a command that calls other services.
func (f *NodeFlags) WithNodes(run func(cmd *cobra.Command, args []string, nodes *NodeConns) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		nodes, err := f.Connect(cmd.Context())
		if err != nil {
			return err
		}
		defer nodes.Close()
		return run(cmd, args, nodes)
	}
}

// NodeConns are connections to the nodes that flags name, at least one, for generated gRPC clients.
//
// gRPC's pick_first would stay with a node that froze after it was connected, and with a port that lacks the service. Its
// error would name the cause for only one of the nodes.
type NodeConns struct {
	flags *NodeFlags
	conns []*grpc.ClientConn
}

// Connect returns connections to the nodes. An error names the flag that is wrong. It does not wait for a connection. The
// caller must close the result.
func (f *NodeFlags) Connect(ctx context.Context) (*NodeConns, error) {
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
	nodes := &NodeConns{flags: f}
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
func (n *NodeConns) Close() {
	for _, conn := range n.conns {
		_ = conn.Close()
	}
}

// NewStream opens a stream to the first node. It does not try the others.
func (n *NodeConns) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return n.conns[0].NewStream(ctx, desc, method, opts...)
}

// Invoke calls one node after the other until one answers, also with an error. It returns within --timeout: each node gets an
// equal share of the time that is left. The error is a callError, or if no node answers the join of one for each. A node that is
// unreachable, too slow or without the method counts as not answering. So a call may take effect on several nodes.
func (n *NodeConns) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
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
		err = WithStatus(n.flags.explainCall(conn.Target(), st), st)
		if code := st.Code(); code != codes.Unavailable && code != codes.DeadlineExceeded && code != codes.Unimplemented {
			return err
		}
		unanswered = append(unanswered, err)
	}
	return errors.Join(unanswered...)
}
