package peer

import (
	"context"
	"crypto/sha256"

	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// MaxFound is how many keys a node looks for by a prefix, in its table and among the listed keys each.
const MaxFound = 10

// A Query asks a node which keys it knows.
type Query struct {
	Prefix string        // hex digits in lower case: keys whose identity or SHA-256 begins so; "": none
	Keys   []limiter.Key // those of these whose SHA-256 it knows
}

// A FoundKey is a key that matches a Query.
type FoundKey struct {
	Key    limiter.Key
	SHA256 [sha256.Size]byte // by which the policy lists the key; zero: it does not, or the node does not know
}

// Find asks the node of that name for the keys that match q. It blocks until the answer has come or ctx ends. A key may be in the
// result twice. name may be this node's. It fails at once without a connection to that node.
func (t *Transport) Find(ctx context.Context, name string, q Query) ([]FoundKey, error) {
	c, err := t.operatorClient(name)
	switch {
	case err != nil:
		return nil, err
	case c == nil:
		return t.Handler.Find(q), nil
	}
	req := &peerv1.FindRequest{Prefix: q.Prefix}
	for _, k := range q.Keys {
		req.Keys = append(req.Keys, keyToProto(k))
	}
	m, err := c.Find(ctx, req)
	if err != nil {
		return nil, errorFromStatus(name, err)
	}
	found := make([]FoundKey, len(m.GetKeys()))
	for i, k := range m.GetKeys() {
		if found[i].Key, err = keyOf(k.GetKey()); err != nil {
			return nil, errorFromStatus(name, err)
		}
		copy(found[i].SHA256[:], k.GetSha256())
	}
	return found, nil
}

// Find returns the keys that match req. Another node calls it through Transport.Find.
func (s *service) Find(_ context.Context, req *peerv1.FindRequest) (*peerv1.FindResponse, error) {
	q := Query{Prefix: req.GetPrefix()}
	for _, m := range req.GetKeys() {
		k, err := keyOf(m)
		if err != nil {
			return nil, err
		}
		q.Keys = append(q.Keys, k)
	}
	resp := new(peerv1.FindResponse)
	for _, k := range s.transport.Handler.Find(q) {
		resp.Keys = append(resp.Keys, &peerv1.FoundKey{Key: keyToProto(k.Key), Sha256: hashToProto(k.SHA256)})
	}
	return resp, nil
}

// hashToProto returns the bytes of hash, and none if it is zero.
func hashToProto(hash [sha256.Size]byte) []byte {
	if hash == [sha256.Size]byte{} {
		return nil
	}
	return hash[:]
}
