// Package proof lets nodes prove to each other that they have the cluster secret, without sending it.
//
// Each kind of traffic has the construction that costs it least:
//
//	peer connections     a challenge and response with HMAC-SHA256, once for each connection
//	gossip packets       an HMAC-SHA256 on each packet
//	gossip connections   TLS 1.3, with a key pair that both sides derive from the secret
//
// The proof keeps out machines that can reach a node's ports. It doesn't protect against one that can
// change the traffic between two nodes, which takes TLS on the peer port.
package proof

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"io"
)

// A Key is derived from the cluster secret. It reveals none of the other keys that are.
type Key [32]byte

// NewKey derives the key from a cluster secret with HKDF-SHA256.
func NewKey(secret []byte) (Key, error) {
	key, err := hkdf.Key(sha256.New, secret, nil, "sluice membership v1", len(Key{}))
	if err != nil {
		return Key{}, err
	}
	return Key(key), nil
}

// MACSize is the length of the result of [Key.MAC], in bytes.
const MACSize = sha256.Size

// MAC returns the HMAC-SHA256 of a list of fields. purpose keeps one use of the key apart from the
// others. Compare the result with [hmac.Equal].
func (k *Key) MAC(purpose string, fields ...[]byte) []byte {
	h := hmac.New(sha256.New, k[:])
	_, _ = io.WriteString(h, purpose+"\x00")
	for _, field := range fields {
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(field))))
		h.Write(field)
	}
	return h.Sum(nil)
}

// ErrOtherSecret means that the other side has failed to prove that it has this node's secret.
var ErrOtherSecret = errors.New("the nodes have different cluster secrets: give all nodes the same --key-file")

// TLSConfig returns a configuration for clients and servers, with which a handshake succeeds only
// if the other side has the same key.
func (k *Key) TLSConfig() (*tls.Config, error) {
	private := ed25519.NewKeyFromSeed(k.MAC("TLS key"))
	public := private.Public().(ed25519.PublicKey)
	template := new(x509.Certificate)
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true, // there are no names or CAs: VerifyConnection pins the public key
		VerifyConnection: func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 || !public.Equal(state.PeerCertificates[0].PublicKey) {
				return ErrOtherSecret
			}
			return nil
		},
	}, nil
}
