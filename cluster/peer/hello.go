package peer

import (
	"cmp"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// Protocol is the version of the protocol between nodes. Nodes with different versions refuse each other. New
// fields and messages need no new version: see the package comment.
const Protocol = 1

// maxNameLength is the longest name that another node may have, in bytes.
const maxNameLength = 256

// newHello returns the hello with which this node begins its side of a stream with the node named to. It takes t.mu and that
// node's mu: neither may be held.
func (t *Transport) newHello(to string) *peerv1.Hello {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := &peerv1.Hello{Protocol: Protocol, Name: t.Name, Boot: t.boot, Cluster: t.Cluster, To: to}
	h.Release, h.Abilities = cmp.Or(t.release, thisRelease), ownAbilities()
	if n := t.nodes[to]; n != nil { // of a node that is forgotten here, gossip knows the highest number
		n.mu.Lock()
		defer n.mu.Unlock()
		h.Seen = n.boot
	}
	return h
}

// acceptHello checks the hello of another node, nil if it sent none, and returns the error of checkHello. If the other node knows a
// later process with this node's name, acceptHello calls Handler.NewerProcess. No lock may be held.
func (t *Transport) acceptHello(h *peerv1.Hello) error {
	if err := t.checkHello(h); err != nil {
		return err
	}
	t.mu.Lock()
	boot := t.boot
	t.mu.Unlock()
	if boot != 0 && h.GetSeen() > boot {
		t.Handler.NewerProcess(h.GetSeen())
	}
	return nil
}

// A helloError says why two nodes must not talk to each other, though both are well.
type helloError struct {
	reason string // for metrics: one of a few words
	status *status.Status
}

func (u *helloError) Error() string { return u.status.Message() }

// GRPCStatus returns the status with which gRPC refuses the other node.
func (u *helloError) GRPCStatus() *status.Status { return u.status }

// checkHello returns nil if this node may talk to the sender of the hello. Otherwise the error has a gRPC status. A
// *helloError says why the two nodes must not talk to each other, though the hello is valid; any other error means
// that the hello is missing or not valid. A sender with this node's name is always refused. If that sender has a
// higher boot number than SetBoot was given, checkHello first calls Handler.NewerProcess. checkHello does not find
// out whether the sender is outdated: node.addStream does. No lock may be held. A sender whose release is too old may also end
// this process: see failIfNewcomer.
func (t *Transport) checkHello(h *peerv1.Hello) error {
	refuse := func(reason, format string, args ...any) error {
		return &helloError{reason, status.Newf(codes.FailedPrecondition, format, args...)}
	}
	switch {
	case h == nil:
		return status.Error(codes.InvalidArgument, "hello is missing")
	case h.GetProtocol() != Protocol:
		return refuse("protocol", "the protocol versions differ (ours %d, theirs %d)", Protocol, h.GetProtocol())
	case h.GetCluster() != t.Cluster:
		return refuse("key_file", "the cluster secrets (--key-file) differ (fingerprint ours %016x, theirs %016x)", t.Cluster, h.GetCluster())
	case h.GetName() == "" || len(h.GetName()) > maxNameLength || h.GetBoot() == 0:
		return status.Error(codes.InvalidArgument, "hello.name or hello.boot is missing")
	case isTooOld(h):
		err := fmt.Errorf("node %q runs a release older than %s: %w", h.GetName(), previousRelease, ErrOldRelease)
		t.failIfNewcomer(h, err)
		return refuse("protocol", "%v", err)
	case h.GetName() == t.Name:
		t.mu.Lock()
		boot := t.boot
		t.mu.Unlock()
		if boot != 0 && h.GetBoot() > boot {
			t.Handler.NewerProcess(h.GetBoot())
		}
		return refuse("name_taken", "there are two nodes named %q: give each its own --name", t.Name)
	case h.GetTo() != t.Name:
		return refuse("other_node", "this is node %q, not %q", t.Name, h.GetTo())
	}
	return nil
}
