package peer

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// This file sends an operator's queries to a node. operatorservice.go is the other end.

// A queryConn carries the unary calls of an operator to another node, on the connection of the stream
// for calls. Without that stream a call fails at once. Other errors are those of errorFromStatus.
type queryConn struct {
	transport *Transport
	name      string
}

// Invoke implements grpc.ClientConnInterface. Neither the Transport's mu nor a node's may be held.
func (c queryConn) Invoke(ctx context.Context, method string, req, resp any, options ...grpc.CallOption) error {
	var conn *grpc.ClientConn
	var addr string
	if n := c.transport.findNode(c.name); n != nil {
		n.mu.Lock()
		conn, addr = n.callConn, n.addr
		n.mu.Unlock()
	}
	switch {
	case conn == nil && addr == "":
		return fmt.Errorf("there is no connection to %s", c.name)
	case conn == nil:
		return fmt.Errorf("there is no connection to %s at %s", c.name, addr)
	}
	if err := conn.Invoke(ctx, method, req, resp, options...); err != nil {
		return errorFromStatus(c.name, err)
	}
	return nil
}

// NewStream always fails, because no query is a stream.
func (queryConn) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errors.ErrUnsupported
}

// operatorClient returns a gRPC client for admin queries to the named node.
func (t *Transport) operatorClient(name string) peerv1.PeerServiceClient {
	return peerv1.NewPeerServiceClient(queryConn{t, name})
}

// Status asks the node of that name, which may be this one, for its state. It blocks until the answer has come or ctx
// ends. It returns an error at once if this node is not connected to the other one.
func (t *Transport) Status(ctx context.Context, name string) (NodeStatus, error) {
	if name == t.Name {
		return t.Handler.Status(), nil
	}
	m, err := t.operatorClient(name).Status(ctx, new(peerv1.StatusRequest))
	if err != nil {
		return NodeStatus{}, err
	}
	return nodeStatusOf(m), nil
}

// Inspect asks the node of that name, which may be this one, what it knows of a key, and blocks until the answer has come or ctx
// ends. It returns an error at once without a connection to that node, and one that wraps limiter.ErrUndecided if that node does
// not hold the key's partition. For a key without history and leases it returns no error, and Found is false.
//
// tier names the tier that Exactness in the result is for, as limiter.Tier.Ref returns it; with "" Exactness is 0.
// The instants in the result are by this node's clock, and Age in the result tells how long ago they were.
func (t *Transport) Inspect(ctx context.Context, name string, key limiter.Key, tier string) (KeyStatus, error) {
	if name == t.Name {
		return t.Handler.Inspect(ctx, key, tier)
	}
	m, err := t.operatorClient(name).Inspect(ctx, &peerv1.InspectRequest{Key: keyToProto(key), Tier: tier}, grpc.MaxCallRecvMsgSize(maxOperatorReply))
	if err != nil {
		return KeyStatus{}, err
	}
	return keyStatusOf(m, t.Clock()), nil
}

// Leases asks the node of that name for up to maxLeases live leases: those of one key, or, if key is nil, those of all partitions
// that the node holds. It blocks until the answer has come or ctx ends. more reports whether there are others. If the node does
// not hold the key's partition, there are no leases, and no error. name may be this node's. Without a connection to that node,
// Leases fails at once.
func (t *Transport) Leases(ctx context.Context, name string, key *limiter.Key, maxLeases int) (leases []LeaseStatus, more bool, err error) {
	if name == t.Name {
		return t.Handler.Leases(ctx, key, maxLeases)
	}
	req := &peerv1.LeasesRequest{Most: uint32(min(max(maxLeases, 0), math.MaxInt32))}
	if key != nil {
		req.Key = keyToProto(*key)
	}
	m, err := t.operatorClient(name).Leases(ctx, req, grpc.MaxCallRecvMsgSize(maxOperatorReply))
	if err != nil {
		return nil, false, err
	}
	for _, l := range m.GetLeases() {
		key, err := keyOf(l.GetKey())
		if err != nil {
			return nil, false, errorFromStatus(name, err)
		}
		leases = append(leases, LeaseStatus{
			Node: l.GetNode(), Key: key, RunID: l.GetRunId(), TaskID: l.GetTaskId(), RequestID: l.GetRequestId(), Tier: l.GetTier(),
			Age: time.Duration(l.GetAgeNs()), Left: time.Duration(l.GetLeftNs()), Units: l.GetUnits(), NoSlot: l.GetNoSlot(),
		})
	}
	return leases, m.GetMore(), nil
}

// Reset makes the node of that name forget the history of a key; the key's leases stay. It blocks until the answer has come or
// ctx ends. found reports whether there was a history that still counted. The error wraps limiter.ErrUndecided if that node may
// not decide for the key's partition; nothing has changed then. If no answer came in time, the history may be forgotten or not.
// name may be this node's. Without a connection to that node, Reset fails at once.
func (t *Transport) Reset(ctx context.Context, name string, key limiter.Key) (found bool, err error) {
	if name == t.Name {
		return t.Handler.Reset(ctx, key)
	}
	m, err := t.operatorClient(name).Reset(ctx, &peerv1.ResetRequest{Key: keyToProto(key)})
	return m.GetFound(), err
}

// Limited asks the node of that name for up to maxKeys keys: those of which it has counted most lately. maxKeys must not be
// negative. Limited blocks until the answer has come or ctx ends. name may be this node's. It returns an error if there is no
// connection to the node.
func (t *Transport) Limited(ctx context.Context, name string, by Measure, maxKeys int) (LimitedKeys, error) {
	if name == t.Name {
		return t.Handler.Limited(by, maxKeys), nil
	}
	req := &peerv1.LimitedRequest{Most: uint32(maxKeys), Requests: by == Requests, WouldDeny: by == WouldDeny}
	m, err := t.operatorClient(name).Limited(ctx, req, grpc.MaxCallRecvMsgSize(maxOperatorReply))
	if err != nil {
		return LimitedKeys{}, err
	}
	return limitedKeysOf(m), nil
}

// Find asks the node of that name for the keys that match q. It blocks until the answer has come or ctx ends. A key may be in the
// result twice. name may be this node's. It fails at once without a connection to that node.
func (t *Transport) Find(ctx context.Context, name string, q Query) ([]FoundKey, error) {
	if name == t.Name {
		return t.Handler.Find(q), nil
	}
	m, err := t.operatorClient(name).Find(ctx, queryToProto(q))
	if err != nil {
		return nil, err
	}
	found := make([]FoundKey, len(m.GetKeys()))
	for i, k := range m.GetKeys() {
		if found[i].Key, err = keyOf(k.GetKey()); err != nil {
			return nil, errorFromStatus(name, err)
		}
		copy(found[i].SHA256[:], k.GetSha256())
		found[i].Answer = cachedAnswerOf(k.GetAnswer())
	}
	return found, nil
}

// Forget tells a node, which may be this one, to forget a former member. It reports whether the node
// knew that name. It fails at once if there is no connection to the node.
func (t *Transport) Forget(ctx context.Context, at, former string) (known bool, err error) {
	if at == t.Name {
		return t.ForgetMember(former)
	}
	m, err := t.operatorClient(at).Forget(ctx, &peerv1.ForgetRequest{Name: former})
	return m.GetKnown(), err
}

// EnvoyRules asks the node of that name for the rules that it has by xDS, and returns them as an encoded response of the xDS
// server. nodeID is the id by which a node names itself to that server. EnvoyRules blocks until the answer has come or ctx ends.
// It returns nil if the node has none, is not connected, does not answer, or is this one.
func (t *Transport) EnvoyRules(ctx context.Context, name, nodeID string) []byte {
	if name == t.Name {
		return nil
	}
	const overhead = 16 // of the message around the largest response of an xDS server
	m, _ := t.operatorClient(name).EnvoyRules(ctx, &peerv1.EnvoyRulesRequest{NodeId: nodeID}, grpc.MaxCallRecvMsgSize(maxOperatorReply+overhead))
	return m.GetResponse()
}

// errorFromStatus returns the error for the caller of a question to the node of that name. err is the gRPC status with
// which the question failed, and must not be nil. The result wraps limiter.ErrUndecided, context.DeadlineExceeded or
// context.Canceled if that was the reason; of any other error it has only the text.
func errorFromStatus(name string, err error) error {
	s := status.Convert(err)
	switch s.Code() {
	case codes.Aborted:
		return fmt.Errorf("node %q: %w", name, limiter.ErrUndecided)
	case codes.DeadlineExceeded:
		return fmt.Errorf("node %q: %w", name, context.DeadlineExceeded)
	case codes.Canceled:
		return fmt.Errorf("node %q: %w", name, context.Canceled)
	}
	return fmt.Errorf("node %q: %s", name, s.Message())
}
