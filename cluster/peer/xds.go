package peer

import (
	"time"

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
