package peer

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/internal/proof"
	"github.com/overten/sluice/cluster/internal/upgrade"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// The two sides make their MACs for different purposes, so neither can send the other's back.
const (
	dialerProof = "peer dialer"
	serverProof = "peer server"
)

var errCannotProve = errors.New("the node at this address can't prove that it has the cluster secret. If it runs release " +
	upgrade.OldRelease + ", upgrade it. To roll back instead, first run: sluice admit " + upgrade.OldRelease)

func (t *Transport) proofOf(side string, serverNonce []byte, req *peerv1.ProveRequest) []byte {
	return t.Key.MAC(side, serverNonce, req.GetNonce(), []byte(req.GetAddress()))
}

// prove authenticates both ends of conn, which this node has dialled at addr. If the other node runs the
// old release and is admitted without a proof, prove arranges for disconnect to be called when that ends.
// ctx must end with the connection.
func (t *Transport) prove(ctx context.Context, conn *grpc.ClientConn, addr string, disconnect func()) error {
	err := t.exchangeProofs(ctx, conn, addr)
	if status.Code(err) != codes.Unimplemented {
		return err
	}
	admission := t.Gate.Admission()
	if admission == nil {
		return errCannotProve
	}
	stop := context.AfterFunc(admission, disconnect)
	context.AfterFunc(ctx, func() { stop() })
	return nil
}

func (t *Transport) exchangeProofs(ctx context.Context, conn *grpc.ClientConn, addr string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := peerv1.NewPeerProofServiceClient(conn).Prove(ctx)
	if err != nil {
		return err
	}
	challenge, err := stream.Recv()
	if err != nil {
		return err
	}
	req := &peerv1.ProveRequest{Nonce: []byte(rand.Text()), Address: addr}
	req.Mac = t.proofOf(dialerProof, challenge.GetNonce(), req)
	if err := stream.Send(req); err != nil && !errors.Is(err, io.EOF) { // after io.EOF, Recv returns the reason
		return err
	}
	response, err := stream.Recv()
	if err != nil {
		return err
	}
	if !hmac.Equal(response.GetMac(), t.proofOf(serverProof, challenge.GetNonce(), req)) {
		return proof.ErrOtherSecret
	}
	return nil
}

// Prove is the other side of exchangeProofs. The caller proves first, so a stranger gets nothing to
// test guesses of the secret with.
func (s *service) Prove(stream peerv1.PeerProofService_ProveServer) error {
	t, nonce := s.transport, []byte(rand.Text())
	if err := stream.Send(&peerv1.ProveResponse{Nonce: nonce}); err != nil {
		return err
	}
	req, err := stream.Recv()
	if err != nil {
		return err
	}
	caller := t.callers.of(stream.Context())
	switch {
	case !hmac.Equal(req.GetMac(), t.proofOf(dialerProof, nonce, req)):
		return t.rejectCaller(caller, "key_file", status.New(codes.FailedPrecondition, proof.ErrOtherSecret.Error()))
	case t.Address != "" && req.GetAddress() != t.Address:
		return t.rejectCaller(caller, "other_node",
			status.Newf(codes.FailedPrecondition, "this is node %q at %s, not the node at %s", t.Name, t.Address, truncate(req.GetAddress())))
	}
	caller.proved.Store(true)
	return stream.Send(&peerv1.ProveResponse{Mac: t.proofOf(serverProof, nonce, req)})
}
