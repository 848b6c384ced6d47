package stacktest

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server"
)

const (
	// Token is what the nodes' HTTP ports require in X-Sluice-Token.
	Token = "the-token-of-a-trusted-caller"
	// MaxKeys is each node's --max-keys, the smallest size in docs/sizing.md.
	MaxKeys = 13_000
	// EntryNode is the index of the node that clients connect to.
	EntryNode = 0

	partitions = 31 // most of an idle cluster's work is for its partitions
	secret     = "the secret of the stories' cluster"
)

// NodeName returns the name of the node with index i.
func NodeName(i int) string { return fmt.Sprint("node-", i) }

// StartCluster starts nodes with the file policy.yaml, and waits until they have settled.
func (s *Stack) StartCluster(size int) {
	s.T.Cleanup(func() {
		for _, node := range s.Nodes {
			if node != nil {
				Kill(node)
			}
		}
	})
	s.Nodes = make([]*server.Node, size)
	for i := range size {
		s.StartNode(i)
	}
	testwait.NoError(s.T, "the cluster settles", s.Settled)
}

// Hasher returns the nodes' hasher of keys.
func (s *Stack) Hasher() limiter.Hasher {
	secrets, err := limiter.NewSecrets([]byte(secret))
	s.Must(err)
	return limiter.NewHasher(secrets, partitions)
}

// Reload has the nodes and the gateways read their files again.
func (s *Stack) Reload() {
	for _, node := range s.Nodes {
		if node != nil {
			node.ReloadPolicy()
		}
	}
	for _, reload := range s.reloads {
		reload()
	}
}

// StartNode starts s.Nodes[i], which must be nil, and has it join the others.
func (s *Stack) StartNode(i int) {
	var seeds []string
	for _, node := range s.Nodes {
		if node != nil {
			seeds = append(seeds, node.Cluster().GossipAddr())
		}
	}
	var err error
	s.Nodes[i], err = server.Start(server.Config{
		GRPC: anyPort, HTTP: anyPort, Admin: anyPort, HTTPTokenFile: s.Write("tokens", Token), EnvoyAuthz: true, EnvoyRateLimit: true,
		PolicyFile: filepath.Join(s.Dir, "policy.yaml"), Secret: []byte(secret), MaxKeys: MaxKeys, Log: s.Logger(),
		Cluster: &cluster.Config{Name: NodeName(i), Peer: anyPort, Gossip: anyPort, Join: seeds, Network: &s.network},
	})
	s.Must(err)
}

// Settled returns an error until every partition is held by its owner, and has a copy if it can.
func (s *Stack) Settled() error {
	for _, node := range s.Nodes {
		st := node.Cluster().Reporter().Status()
		if st.Members != len(s.Nodes) || st.Held != st.Owned || st.Waiting > 0 || st.State != peer.Serving || len(s.Nodes) > 1 && st.Uncopied > 0 {
			return fmt.Errorf("a node has the status %+v", st)
		}
	}
	return nil
}

// Kill ends a node at once. Shutdown alone would tell the others that it is draining.
func Kill(node *server.Node) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = node.Cluster().Close(ctx)
	_ = node.Shutdown(ctx)
}
