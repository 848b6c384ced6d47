package peer

import (
	"context"
	"time"

	"google.golang.org/grpc"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// XDSStatus says how a node gets its rules for Envoy by xDS.
type XDSStatus struct {
	Connected   bool          // it has a stream to the server
	Since       time.Duration // for how long that is so
	Version     string        // the server's, of the rules in use; it may be empty
	Fingerprint string        // of these; "": it has none
	FromMember  string        // that passed them on; "": they are from the server
	Mistake     string        // in the server's last response
}

// toProto returns the message for x, nil if x is nil.
func (x *XDSStatus) toProto() *peerv1.XdsStatus {
	if x == nil {
		return nil
	}
	return &peerv1.XdsStatus{
		Connected: x.Connected, SinceNs: nonNegativeNanos(x.Since), Version: x.Version, Fingerprint: x.Fingerprint, FromMember: x.FromMember, Mistake: x.Mistake,
	}
}

func xdsStatusOf(m *peerv1.XdsStatus) *XDSStatus {
	if m == nil {
		return nil
	}
	return &XDSStatus{m.GetConnected(), clampDuration(m.GetSinceNs()), m.GetVersion(), m.GetFingerprint(), m.GetFromMember(), m.GetMistake()}
}

// EnvoyRules asks the node of that name for the rules that it has by xDS, and returns them as an encoded response of the xDS
// server. nodeID is the id by which a node names itself to that server. EnvoyRules blocks until the answer has come or ctx ends.
// It returns nil if the node has none, is not connected, does not answer, or is this one.
func (t *Transport) EnvoyRules(ctx context.Context, name, nodeID string) []byte {
	c, _ := t.operatorClient(name)
	if c == nil {
		return nil
	}
	const overhead = 16 // of the message around the largest response of an xDS server
	m, _ := c.EnvoyRules(ctx, &peerv1.EnvoyRulesRequest{NodeId: nodeID}, grpc.MaxCallRecvMsgSize(maxOperatorReply+overhead))
	return m.GetResponse()
}

// EnvoyRules returns the rules that this node has by xDS. Another node calls it through Transport.EnvoyRules.
func (s *service) EnvoyRules(_ context.Context, req *peerv1.EnvoyRulesRequest) (*peerv1.EnvoyRulesResponse, error) {
	m := new(peerv1.EnvoyRulesResponse)
	if own := s.transport.OwnEnvoyRules; own != nil {
		m.Response = own(req.GetNodeId())
	}
	return m, nil
}
