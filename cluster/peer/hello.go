package peer

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// Protocol is the version of the protocol between nodes. Nodes with different versions refuse each other. New
// fields and messages need no new version: see the package comment.
const Protocol = 1

// maxNameLength is the longest name that another node may have, in bytes.
const maxNameLength = 256

// newHello returns the hello with which this node begins its side of a stream with the node named to. It sends
// nothing. Neither t.mu nor a node's mu may be held.
func (t *Transport) newHello(to string) *peerv1.Hello {
	t.mu.Lock()
	defer t.mu.Unlock()
	return &peerv1.Hello{
		Protocol: Protocol, Name: t.Name, Boot: t.boot, Cluster: t.Cluster, To: to, Seen: t.highestBoots[to], Signs: true, Abilities: t.abilities(),
	}
}

// acceptHello checks the hello of another node, nil if it sent none, and remembers its boot number. It returns an
// error, as checkHello does, if the two nodes must not talk to each other. outdated reports that a later process of
// that node is known: the stream must be refused too, but only after this node has sent its own hello, by which the
// outdated process learns of the later one. If the other node knows a later process with this node's name,
// acceptHello calls Handler.NewerProcess. No lock may be held.
func (t *Transport) acceptHello(h *peerv1.Hello) (outdated bool, err error) {
	if err := t.checkHello(h); err != nil {
		return false, err
	}
	t.mu.Lock()
	boot := t.boot
	if t.highestBoots[h.GetName()] < h.GetBoot() {
		t.rememberBootLocked(h.GetName(), h.GetBoot())
	}
	outdated = t.highestBoots[h.GetName()] > h.GetBoot()
	t.mu.Unlock()
	if boot != 0 && h.GetSeen() > boot {
		t.Handler.NewerProcess(h.GetSeen())
	}
	return outdated, nil
}

// maxKnownNames is how many nodes' boot numbers are remembered, unless there are more members.
const maxKnownNames = 4096

// rememberBootLocked notes boot as the highest boot number of the node of that name. The caller must have checked
// that no higher number is known. If maxKnownNames numbers are remembered already, rememberBootLocked first forgets
// numbers of nodes that are not in t.nodes, but only until there is room. t.mu must be held.
func (t *Transport) rememberBootLocked(name string, boot uint64) {
	for other := range t.highestBoots {
		if len(t.highestBoots) < maxKnownNames {
			break
		}
		if t.nodes[other] == nil {
			delete(t.highestBoots, other)
		}
	}
	t.highestBoots[name] = boot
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
// out whether the sender is outdated: acceptHello does. No lock may be held.
func (t *Transport) checkHello(h *peerv1.Hello) error {
	refuse := func(reason, format string, args ...any) error {
		return &helloError{reason, status.Newf(codes.FailedPrecondition, format, args...)}
	}
	switch {
	case h == nil:
		return status.Error(codes.InvalidArgument, "hello is missing")
	case h.GetProtocol() != Protocol:
		return refuse("protocol", "the protocol version differs: ours is %d, theirs %d", Protocol, h.GetProtocol())
	case h.GetCluster() != t.Cluster:
		return refuse("key_file", "the key file differs: the fingerprint of ours is %016x, of theirs %016x", t.Cluster, h.GetCluster())
	case h.GetName() == "" || len(h.GetName()) > maxNameLength || h.GetBoot() == 0:
		return status.Error(codes.InvalidArgument, "hello.name or hello.boot is missing")
	case isTooOld(h):
		err := refuse("protocol", tooOldText, h.GetName())
		if t.isNewcomerTo(h) {
			t.fail(err) // as a member that they cannot talk to, it could keep the older nodes from deciding
		}
		return err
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
