package fakelimiter

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dchest/siphash"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// partitions is how many a Cluster has. At first partition i is held by node i modulo the number of nodes.
const partitions = 16

var routingKey = []byte("a routing key...")

// A Cluster is several nodes that serve one Limiter. Clients learn from them which node holds which partition, but each
// answers for every key, as real ones do.
type Cluster struct {
	*Limiter
	Nodes []*Node

	memory map[string]*bufconn.Listener // by address; nil: the nodes are served over loopback

	mu       sync.Mutex              // guards the rest
	topology *sluicev1.WatchResponse // that the nodes send; replaced, never changed
	changed  chan struct{}           // closed when topology is replaced
}

// StartCluster returns a Cluster that is served over loopback until the test ends, with 1,000,000 units and 1000 slots. nodes
// must be at least 1.
func StartCluster(t testing.TB, nodes int) *Cluster {
	t.Helper()
	listeners := make([]net.Listener, nodes)
	for i := range listeners {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners[i] = l
	}
	c := &Cluster{Limiter: newLimiter()}
	c.start(t, listeners, func(i int) string { return listeners[i].Addr().String() })
	return c
}

// StartClusterInMemory returns a Cluster of at least one node, with 1,000,000 units and 1000 slots. It is served until the test
// ends, over connections in memory, so that it works in a testing/synctest bubble. Clients need DialOption.
func StartClusterInMemory(t testing.TB, nodes int) *Cluster {
	t.Helper()
	c := &Cluster{Limiter: newLimiter(), memory: map[string]*bufconn.Listener{}}
	listeners := make([]net.Listener, nodes)
	address := func(i int) string { return fmt.Sprintf("10.0.0.%d:7070", i) }
	for i := range listeners {
		l := bufconn.Listen(1 << 20)
		listeners[i], c.memory[address(i)] = l, l
	}
	c.start(t, listeners, address)
	return c
}

// start serves a node on each listener until the test ends. address returns the address of the node with index i. start also
// sets the limits, c.Nodes and the first topology. It does not block. Call it once, with at least one listener.
func (c *Cluster) start(t testing.TB, listeners []net.Listener, address func(int) string) {
	c.Units, c.Slots = 1_000_000, 1000
	c.changed = make(chan struct{})
	c.topology = &sluicev1.WatchResponse{ViewId: 1, RoutingKey: routingKey, Holders: make([]uint32, partitions)}
	for p := range c.topology.Holders {
		c.topology.Holders[p] = uint32(p%len(listeners)) + 1
	}
	for i, l := range listeners {
		n := newNode(c.Limiter, i)
		n.Address = address(i)
		sluicev1.RegisterTopologyServiceServer(n.server, &topologyService{cluster: c, node: n})
		c.Nodes = append(c.Nodes, n)
		c.topology.Nodes = append(c.topology.Nodes, &sluicev1.Node{Name: n.name(), Address: n.Address})
		n.serve(l)
		t.Cleanup(n.Stop)
	}
}

func (n *Node) name() string { return fmt.Sprintf("node-%d", n.index) }

// DialOption returns the option that clients of a Cluster in memory need.
func (c *Cluster) DialOption() grpc.DialOption { return grpc.WithContextDialer(c.DialNode) }

// DialNode returns a new connection to a node of a Cluster in memory.
func (c *Cluster) DialNode(ctx context.Context, address string) (net.Conn, error) {
	l := c.memory[address]
	if l == nil {
		return nil, errors.New("connection refused")
	}
	return l.DialContext(ctx)
}

// Target returns the addresses of the nodes with these indexes, as a client's target; of all nodes if there are no
// indexes. The addresses are in the order of c.Nodes, whatever the order of the indexes.
func (c *Cluster) Target(indexes ...int) string {
	var addresses []string
	for _, n := range c.Nodes {
		if len(indexes) == 0 || slices.Contains(indexes, n.index) {
			addresses = append(addresses, n.Address)
		}
	}
	return strings.Join(addresses, ",")
}

// Partition returns the partition of a key.
func (c *Cluster) Partition(key string) int {
	k0, k1 := binary.LittleEndian.Uint64(routingKey), binary.LittleEndian.Uint64(routingKey[8:])
	return int(siphash.Hash(k0, k1, []byte(key)) % partitions)
}

// OrganizationPartition returns the partition of an organization.
func (c *Cluster) OrganizationPartition(id string) int {
	k0, k1 := binary.LittleEndian.Uint64(routingKey), binary.LittleEndian.Uint64(routingKey[8:])
	return int(siphash.Hash(k1, k0, []byte(id)) % partitions)
}

// Key returns a key that the node with this index holds when the Cluster starts. It is always the same. node must be below
// len(c.Nodes) and below 16, the number of partitions: else Key never returns.
func (c *Cluster) Key(node int) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("key-", i); c.Partition(key)%len(c.Nodes) == node {
			return key
		}
	}
}

// ChangeTopology calls change with a copy of the topology, which all nodes then send to their clients. The copy has the next
// ViewId, and change edits it in place. ChangeTopology locks c.mu itself, so change must not call ChangeTopology, Drain or Move.
// ChangeTopology does not wait until clients have the topology.
func (c *Cluster) ChangeTopology(change func(*sluicev1.WatchResponse)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	topology := proto.CloneOf(c.topology)
	topology.ViewId++
	change(topology)
	c.topology = topology
	close(c.changed)
	c.changed = make(chan struct{})
}

// Drain reports to clients that the node with this index is draining. The node itself does not change.
func (c *Cluster) Drain(node int) {
	c.ChangeTopology(func(t *sluicev1.WatchResponse) { t.Nodes[node].Draining = true })
}

// Move reports to clients that the node with this index holds the partition of key.
func (c *Cluster) Move(key string, node int) {
	c.ChangeTopology(func(t *sluicev1.WatchResponse) { t.Holders[c.Partition(key)] = uint32(node) + 1 })
}

// Asked returns how many calls of method have come to each node so far, by its index.
func (c *Cluster) Asked(method string) []int {
	asked := make([]int, len(c.Nodes))
	for _, call := range c.Calls(method) {
		asked[call.Node]++
	}
	return asked
}

// topologyService serves Watch on one node.
type topologyService struct {
	sluicev1.UnimplementedTopologyServiceServer
	cluster *Cluster
	node    *Node
}

// Watch sends the topology, now and after each change, until the node leaves or the client has gone.
func (s *topologyService) Watch(_ *sluicev1.WatchRequest, stream sluicev1.TopologyService_WatchServer) error {
	for {
		s.cluster.mu.Lock()
		topology, changed := s.cluster.topology, s.cluster.changed
		s.cluster.mu.Unlock()
		if err := s.node.waitUntilAwake(stream.Context()); err != nil {
			return err
		}
		mine := proto.CloneOf(topology)
		mine.AnsweredBy = s.node.name()
		if err := stream.Send(mine); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-s.node.leaving:
			return nil
		case <-stream.Context().Done():
			return stream.Context().Err()
		}
	}
}
