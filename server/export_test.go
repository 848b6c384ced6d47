package server

import (
	"google.golang.org/grpc"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/server/internal/admission"
)

// SetPartitions has a node of a cluster divide the keys into n partitions.
func SetPartitions(c *Config, n int) { c.partitions = n }

// SetDraining puts a node into the phase with which Shutdown begins, and leaves its ports open.
func SetDraining(n *Node) { n.phase.Store(draining) }

// SetNetwork makes a node use network instead of the operating system's sockets.
func SetNetwork(c *Config, network gossip.Network) { c.network = network }

// SetAdmission gives a node its admission controller.
func SetAdmission(c *Config, controller *admission.Controller) { c.admission = controller }

// Problems returns what the node's status reports, even if it has no cluster.
func Problems(n *Node) []string { return diagnosis.Texts(n.problems()) }

const MaxAdminDrain = maxAdminDrain

// A Registration is what a port's server says that it serves.
type Registration struct {
	Address  string
	Services map[string]grpc.ServiceInfo
	Patterns []string // of http.ServeMux
}

// Registrations returns what each port of a node serves, by the port's flag.
func Registrations(n *Node) map[string]Registration {
	return map[string]Registration{
		"--grpc":  {n.Addr(), n.rpc.Services(), nil},
		"--http":  {n.HTTPAddr(), nil, n.http.Patterns()},
		"--admin": {n.AdminAddr(), n.admin.Services(), n.admin.Patterns()},
		"--peer":  {n.cluster.PeerAddr(), n.cluster.PeerServices(), nil},
	}
}
