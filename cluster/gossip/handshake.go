package gossip

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/hashicorp/memberlist"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/internal/proof"
	"github.com/overten/sluice/cluster/internal/upgrade"
)

// Before memberlist uses a connection, both sides prove that they have the cluster secret:
//
//  1. The dialer sends memberlist's label header, the type of a message, and greeting.
//  2. The other node sends greeting. A node of 0.6.0 sees an invalid message, and sends an error instead.
//  3. They complete a TLS handshake: see [proof.Key.TLSConfig].
//  4. They exchange the states of their gates. Memberlist's exchange follows, inside TLS.

// greeting is neither valid MessagePack nor a valid length. The line break makes an HTTP port respond.
const greeting = "\xc1\xc1\r\n"

// The first bytes of memberlist's messages.
const (
	pushPullMessage   = 6
	compressedMessage = 9
	encryptedMessage  = 10
	labelHeader       = 244
)

// maxRefusal limits how much is read of the error that a node of 0.6.0 responds with.
const maxRefusal = 1 << 10

var errOldRelease = errors.New("the node runs release " + upgrade.OldRelease + ", which can't prove that it has the cluster secret, " +
	"and this cluster no longer admits that release. Upgrade the node. To roll back instead, " +
	"first run this on an upgraded node: sluice admit " + upgrade.OldRelease)

// header returns the start of a message that memberlist reads to its end on a node with this one's
// label and gossip keys.
func (t *transport) header(label string) []byte {
	var b []byte
	if label != "" {
		b = append([]byte{labelHeader, byte(len(label))}, label...)
	}
	if len(t.config.Keys) > 0 && t.config.KeyMode != AcceptEncrypted {
		return append(b, encryptedMessage)
	}
	return append(b, compressedMessage)
}

// proveTo does the dialer's side of the handshake.
func (t *transport) proveTo(conn net.Conn) (net.Conn, error) {
	if _, err := conn.Write(append(t.header(t.config.Label), greeting...)); err != nil {
		return nil, err
	}
	answer := make([]byte, maxRefusal)
	n, err := io.ReadAtLeast(conn, answer, len(greeting))
	switch {
	case n == 0 && errors.Is(err, io.EOF):
		return nil, errNoAnswer
	case n > 0 && strings.IndexByte(firstOfAnswers, answer[0]) >= 0:
		return nil, errOldRelease
	case n > 0 && string(answer[:n]) != greeting:
		return nil, errNoGossip
	case err != nil:
		return nil, err
	}
	secured := tls.Client(conn, t.tls)
	if err := binary.Write(secured, binary.BigEndian, t.state()); err != nil {
		return nil, err
	}
	return secured, t.mergeState(secured)
}

func (t *transport) state() upgrade.State {
	state, _ := t.config.Gate.State()
	return state
}

func (t *transport) mergeState(conn net.Conn) error {
	var state upgrade.State
	if err := binary.Read(conn, binary.BigEndian, &state); err != nil {
		return err
	}
	t.config.Gate.Merge(state)
	return nil
}

// admit does the other side of the handshake, on a connection that was just accepted. It returns what
// memberlist may read, or an error if the connection is to be closed without a response.
func (t *transport) admit(conn net.Conn) (net.Conn, error) {
	unlabeled, label, err := memberlist.RemoveLabelHeaderFromStream(conn)
	if err != nil {
		return nil, err
	}
	in := bufio.NewReader(unlabeled)
	start, err := in.Peek(1 + len(greeting))
	header := t.header(label)
	switch {
	case err != nil:
		return nil, err
	case label != t.config.Label: // memberlist reports that, and doesn't respond
		return replay(conn, header, failingReader{io.EOF}), nil
	case string(start[1:]) == greeting:
		return t.verifyDialer(conn)
	case t.config.Gate.IsOpen() || t.isFromOwnOldCluster(in):
		return replay(conn, header[:len(header)-1], in), nil
	case t.gossip.isLookingAround() || start[0] != pushPullMessage && start[0] != encryptedMessage:
		return nil, errors.New("the other side has not proved that it has the cluster secret")
	}
	t.reject(conn.RemoteAddr().String(), "old_release", errOldRelease)
	// Memberlist responds with the error, encrypted if need be. The other node then logs it, and doesn't start alone.
	return replay(conn, header, failingReader{errOldRelease}), nil
}

func (t *transport) verifyDialer(conn net.Conn) (net.Conn, error) {
	if _, err := io.WriteString(conn, greeting); err != nil {
		return nil, err
	}
	secured := tls.Server(conn, t.tls)
	if err := t.mergeState(secured); err != nil {
		// The dialer checks the key first, and sends an alert if it is another.
		if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" || errors.Is(err, proof.ErrOtherSecret) {
			t.reject(conn.RemoteAddr().String(), "key_file", proof.ErrOtherSecret)
		}
		return nil, fmt.Errorf("handshake: %w", err)
	}
	return secured, binary.Write(secured, binary.BigEndian, t.state())
}

// isFromOwnOldCluster reports whether to believe that the dialer is a member of the cluster that this
// node has just left for its upgrade. The only evidence that such a member can give is the gossip key,
// which memberlist checks, or else the secret's fingerprint in its list of members.
func (t *transport) isFromOwnOldCluster(in *bufio.Reader) bool {
	if t.gossip.isLookingAround() || !t.gossip.awaitsOldCluster() {
		return false
	}
	message, _ := in.Peek(in.Buffered())
	return message[0] == encryptedMessage || bytes.Contains(message, binary.BigEndian.AppendUint64(nil, t.config.Meta.Keys))
}

// reject logs and counts that the node at addr can't be a member.
func (t *transport) reject(addr, cause string, reason error) {
	host, _, _ := net.SplitHostPort(addr)
	t.gossip.incidents.Refuse(diagnosis.RefusedMember, cause, host+" "+cause, "host", host, "reason", reason.Error())
}

// replay returns a connection that reads first, and then rest.
func replay(conn net.Conn, first []byte, rest io.Reader) net.Conn {
	return &replayConn{conn, io.MultiReader(bytes.NewReader(first), rest)}
}

type replayConn struct {
	net.Conn
	reader io.Reader
}

func (c *replayConn) Read(b []byte) (int, error) { return c.reader.Read(b) }

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }
