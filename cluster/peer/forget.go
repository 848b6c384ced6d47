package peer

import (
	"context"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// Forget makes the node of the name at, which may be this one, forget a former member. It blocks until the answer has come or ctx ends.
// known reports whether that node has ever heard of a member of this name.
// Without a connection to the node, Forget fails at once.
func (t *Transport) Forget(ctx context.Context, at, former string) (known bool, err error) {
	c, err := t.operatorClient(at)
	switch {
	case err != nil:
		return false, err
	case c == nil:
		return t.ForgetMember(former)
	}
	m, err := c.Forget(ctx, &peerv1.ForgetRequest{Name: former})
	if err != nil {
		return false, errorFromStatus(at, err)
	}
	return m.GetKnown(), nil
}

// Forget makes this node forget a former member. Another node calls it through Transport.Forget.
func (s *service) Forget(_ context.Context, req *peerv1.ForgetRequest) (*peerv1.ForgetResponse, error) {
	known, err := s.transport.ForgetMember(req.GetName())
	if err != nil {
		return nil, errorToStatus(err)
	}
	return &peerv1.ForgetResponse{Known: known}, nil
}
