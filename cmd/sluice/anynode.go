package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/address"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/secure"
)

// nodeConns are connections to nodes of one cluster, at least one. Invoke tries them in their order until a node
// answers.
type nodeConns []*grpc.ClientConn

// connectAll returns connections to the nodes at addr, the value of a flag, whose port is port where addr names none. The
// error names the flag. It does not wait for connections.
func (f *dialFlags) connectAll(flag, addr, port string) (nodeConns, error) {
	options, err := f.operatorOptions()
	if err != nil {
		return nil, err
	}
	targets, err := address.Targets(addr, f.target(port))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	const most = 64 << 20 // a key may have a hundred thousand leases
	options = append(options, grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(most)))
	options = append(options, grpc.WithNoProxy()) // nodes are in the same network: ignore HTTPS_PROXY
	var conns nodeConns
	for _, target := range targets {
		conn, err := grpc.NewClient(target, options...)
		if err != nil {
			_ = conns.Close()
			return nil, fmt.Errorf("%s: %w", flag, err)
		}
		conns = append(conns, conn)
	}
	return conns, nil
}

// Close closes all connections.
func (c nodeConns) Close() error {
	var errs []error
	for _, conn := range c {
		errs = append(errs, conn.Close())
	}
	return errors.Join(errs...)
}

// NewStream opens a stream to the first node. It does not try the others.
func (c nodeConns) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return c[0].NewStream(ctx, desc, method, opts...)
}

// Invoke calls one node after the other until one answers, also with an error. A node has not answered if the call
// ends with Unavailable, DeadlineExceeded or Unimplemented. Each node gets an equal share of the time that ctx has
// left. If no node answers, the error is an unansweredError, or the plain error if there is only one node.
func (c nodeConns) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	var failed unansweredError
	for i, conn := range c {
		err := invokeWithin(ctx, len(c)-i, conn, method, args, reply, opts...)
		code := status.Code(err)
		if len(c) == 1 || code != codes.Unavailable && code != codes.DeadlineExceeded && code != codes.Unimplemented {
			return err
		}
		failed = append(failed, nodeError{conn.Target(), err})
	}
	return failed
}

// invokeWithin calls a node, and waits for at most 1/part of the time that ctx has left. Without a deadline in ctx it
// waits without a limit.
func invokeWithin(ctx context.Context, part int, conn *grpc.ClientConn, method string, args, reply any, opts ...grpc.CallOption) error {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/time.Duration(part))
		defer cancel()
	}
	return conn.Invoke(ctx, method, args, reply, opts...)
}

// unansweredError has the error of each node that was tried, if none answered.
type unansweredError []nodeError

// nodeError is the error of a call to the node at addr.
type nodeError struct {
	addr string
	err  error
}

// Error returns the address and the error of each node, separated by semicolons.
func (e unansweredError) Error() string {
	var texts []string
	for _, of := range e {
		texts = append(texts, fmt.Sprintf("%s: %v", of.addr, of.err))
	}
	return strings.Join(texts, "; ")
}

// explainCall returns the error of a call to the nodes at addr, the value of flag, as people should read it. If several were asked, it has
// a line for each. timeout is for how long the call could last.
func explainCall(err error, flag, addr string, timeout time.Duration) error {
	var unanswered unansweredError
	if errors.As(err, &unanswered) {
		var errs []error
		for _, of := range unanswered {
			errs = append(errs, explainCall(of.err, flag, of.addr, timeout))
		}
		return errors.Join(errs...)
	}
	st := status.Convert(err)
	switch st.Code() {
	case codes.DeadlineExceeded:
		return fmt.Errorf("%s: %s did not answer within %v: its process may be frozen or overloaded", flag, addr, limiter.FormatPeriod(timeout))
	case codes.Unimplemented:
		return errOtherPort(flag, addr)
	case codes.InvalidArgument:
		return errors.New(withFlag(st.Message()))
	case codes.Unavailable:
		if problem := address.ConnectProblem(st.Message()); problem != "" {
			return errConnect(flag, addr, problem)
		}
	}
	return fmt.Errorf("%s: %s", addr, withCredentials(flag, st.Message()))
}

// withCredentials returns a node's message, with the flags that say who the caller is if the node does not know that. flag is the one that
// names the node.
func withCredentials(flag, message string) string {
	if !strings.Contains(message, secure.ErrUnknown.Error()) {
		return message
	}
	prefix := map[string]string{"--addr": "--", "--admin": "--admin-"}[flag]
	if strings.Contains(message, "its token") {
		return fmt.Sprintf("%s: correct the file of %stoken-file", message, prefix)
	}
	return fmt.Sprintf("%s: give %stoken-file, or %stls-cert and %stls-key", message, prefix, prefix, prefix)
}

// errConnect returns the error about nodes at addr, the value of flag, to which there is no connection. problem says why.
func errConnect(flag, addr, problem string) error {
	if problem == address.NotGRPCHint {
		return errOtherPort(flag, addr)
	}
	return fmt.Errorf("%s: %s cannot be asked: %s", flag, addr, problem)
}

// errOtherPort returns the error about an address that is another port than flag wants: --addr one for gateways, --admin one for operators.
func errOtherPort(flag, addr string) error {
	port := "gateways, which is 7070 by default"
	if flag == "--admin" {
		port = "operators, which is 7090 by default"
	}
	return fmt.Errorf("%s: %s is not a node's port for %s", flag, addr, port)
}
