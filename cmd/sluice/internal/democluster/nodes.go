package democluster

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/internal/socket/address"
)

const (
	Host = "127.0.0.1"
	Size = 3
)

// A Node is one node of `sluice demo --cluster`. It keeps its addresses when it is restarted.
type Node struct {
	Name                            string
	GRPC, HTTP, Admin, Peer, Gossip string
	PID                             int // of its latest process
}

// Nodes are all nodes of a demo.
type Nodes []*Node

// GRPCOf and AdminOf choose an address for [Nodes.List].
func GRPCOf(node *Node) string   { return node.GRPC }
func AdminOf(node *Node) string  { return node.Admin }
func gossipOf(node *Node) string { return node.Gossip }

// List returns one address of each node, separated by commas.
func (nodes Nodes) List(addressOf func(*Node) string) string {
	var addresses []string
	for _, node := range nodes {
		addresses = append(addresses, addressOf(node))
	}
	return strings.Join(addresses, ",")
}

// Plan chooses the nodes' names and addresses. With the default --grpc, the first node
// gets the default ports of `sluice serve`, and each further node's ports are 100 higher. A port
// that no flag sets is replaced by a free one if it is taken.
func Plan(grpc, admin string) (Nodes, error) {
	var picker portPicker
	defer picker.release()
	preferred := func(port int) string {
		if grpc != cli.DefaultGRPC {
			return cli.AnyPort
		}
		return fmt.Sprintf("%s:%d", Host, port)
	}
	var nodes Nodes
	for i := range Size {
		node := &Node{Name: fmt.Sprint("node-", i+1)}
		offset := 100 * i
		if i == 0 {
			node.GRPC, node.Admin = picker.pick(grpc), picker.pick(admin)
		} else {
			node.GRPC, node.Admin = picker.pick(preferred(7070+offset), cli.AnyPort), picker.pick(preferred(7090+offset), cli.AnyPort)
		}
		node.HTTP = picker.pick(preferred(7080+offset), cli.AnyPort)
		node.Peer = picker.pick(preferred(7071+offset), cli.AnyPort)
		node.Gossip = picker.pickGossip(preferred(7946 + offset))
		nodes = append(nodes, node)
	}
	return nodes, picker.err
}

// A portPicker finds free ports. It keeps them open until release, so that it picks none twice.
type portPicker struct {
	open []io.Closer
	err  error // of all picks that failed
}

// pick returns the first of choices that is free, with the actual port in place of port 0.
func (p *portPicker) pick(choices ...string) string {
	var err error
	for _, choice := range choices {
		var lis net.Listener
		if lis, err = net.Listen("tcp", choice); err == nil {
			p.open = append(p.open, lis)
			return lis.Addr().String()
		}
	}
	p.err = errors.Join(p.err, address.ExplainListen(err))
	return ""
}

// pickGossip returns preferred or another address that is free for both TCP and UDP.
func (p *portPicker) pickGossip(preferred string) string {
	for {
		addr := p.pick(preferred, cli.AnyPort) // stays open, so the next round gets another port
		if addr == "" {
			return ""
		}
		conn, err := net.ListenPacket("udp", addr)
		if err == nil {
			p.open = append(p.open, conn)
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			return addr // the node reports any other error
		}
	}
}

func (p *portPicker) release() {
	for _, lis := range p.open {
		_ = lis.Close()
	}
}
