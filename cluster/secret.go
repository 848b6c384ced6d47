package cluster

import (
	"fmt"

	"github.com/overten/sluice/cluster/internal/proof"
	"github.com/overten/sluice/cluster/internal/upgrade"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// deriveKeys sets what follows from the cluster secret.
func (n *Node) deriveKeys() error {
	secrets, err := limiter.NewSecrets(n.Secret)
	if err != nil {
		return err
	}
	n.fingerprint = secrets.Fingerprint()
	n.key, err = proof.NewKey(n.Secret)
	return err
}

// newUpgradeGate returns a gate that keeps its state in the data directory, if the node has one.
func (n *Node) newUpgradeGate() *upgrade.Gate {
	if n.files == nil {
		return upgrade.NewGate(false, nil)
	}
	return upgrade.NewGate(n.files.Loaded().DemandedProof, n.files.SetDemandsProof)
}

// AdmitRelease lets nodes of the previous release join the cluster, although they can't prove that they
// have the secret. With cancel, it ends that as soon as no member runs the release. It returns when all
// members know. After an error other than peer.ErrOtherRelease, some of them do, and the others learn it later.
func (n *Node) AdmitRelease(release string, cancel bool) error {
	switch {
	case release != upgrade.OldRelease:
		return peer.ErrOtherRelease
	case cancel:
		n.Log.Info("an operator called off a rollback with sluice admit --cancel", "release", release)
		n.oldRelease.EndInvitation()
	default:
		n.Log.Info("an operator prepared a rollback with sluice admit", "release", release)
		n.oldRelease.Invite()
	}
	if err := n.gossip.ShareGate(); err != nil {
		return fmt.Errorf("not all members could be told: %w", err)
	}
	return nil
}
