package proof

import (
	"bytes"
	"crypto/tls"
	"encoding/hex"
	"testing"

	"github.com/overten/sluice/internal/testkit/memnet"
)

// Nodes of different releases must derive the same values. These come from Python's hmac module.
func TestKeysAndMACsStayAsTheyAre(t *testing.T) {
	key, err := NewKey([]byte("the secret of the cluster"))
	if err != nil {
		t.Fatal(err)
	}
	const want = "d1c0f7e3199bc35473f4f3a6fd9723860e3d299f93819094784ea0faa4cf6091"
	if got := hex.EncodeToString(key.MAC("purpose", []byte("a"), []byte("bc"))); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if bytes.Equal(key.MAC("purpose", []byte("a"), []byte("bc")), key.MAC("purpose", []byte("ab"), []byte("c"))) {
		t.Error("the MAC doesn't cover where a field ends")
	}
}

// Each side must reject the other by itself, because a stranger doesn't check anything.
func TestTLSAcceptsOnlyTheSameKey(t *testing.T) {
	config := func(key Key) *tls.Config {
		c, err := key.TLSConfig()
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	member, stranger, copycat := config(Key{1}), config(Key{2}), config(Key{2})
	stranger.VerifyConnection, copycat.VerifyConnection = nil, nil
	copycat.Certificates[0].Certificate = member.Certificates[0].Certificate
	anonymous := stranger.Clone()
	anonymous.Certificates = nil
	for name, other := range map[string]*tls.Config{"a member": config(Key{1}), "another key": stranger, "a copied certificate": copycat, "none": anonymous} {
		_, asServer := handshake(t, other, member)
		asClient, _ := handshake(t, member, other)
		if want := name == "a member"; (asServer == nil) != want || (asClient == nil) != want {
			t.Errorf("with %s: the server gets %v, and the client gets %v", name, asServer, asClient)
		}
	}
}

func handshake(t *testing.T, client, server *tls.Config) (clientErr, serverErr error) {
	var network memnet.Network
	lis, err := network.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	served := make(chan error)
	go func() {
		conn, err := lis.Accept()
		if err == nil {
			defer conn.Close()
			err = tls.Server(conn, server).Handshake()
		}
		served <- err
	}()
	conn, err := network.Dial(t.Context(), lis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return tls.Client(conn, client).Handshake(), <-served
}
