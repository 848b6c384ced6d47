package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/overten/sluice/internal/address"
)

const (
	demoHost      = "127.0.0.1"
	demoNodeCount = 3
)

// A demoNode is one node of `sluice demo --cluster`. It keeps its addresses when it is restarted.
type demoNode struct {
	name                            string
	grpc, http, admin, peer, gossip string
	pid                             int // of its latest process
}

type demoNodes []*demoNode

func grpcOf(node *demoNode) string   { return node.grpc }
func adminOf(node *demoNode) string  { return node.admin }
func gossipOf(node *demoNode) string { return node.gossip }

// list returns one address of each node, separated by commas.
func (nodes demoNodes) list(addressOf func(*demoNode) string) string {
	var addresses []string
	for _, node := range nodes {
		addresses = append(addresses, addressOf(node))
	}
	return strings.Join(addresses, ",")
}

// planDemoNodes chooses the nodes' names and addresses. With the default --grpc, the first node
// gets the default ports of `sluice serve`, and each further node's ports are 100 higher. A port
// that no flag sets is replaced by a free one if it is taken.
func planDemoNodes(grpc, admin string) (demoNodes, error) {
	var picker portPicker
	defer picker.release()
	preferred := func(port int) string {
		if grpc != usualGRPC {
			return anyPort
		}
		return fmt.Sprintf("%s:%d", demoHost, port)
	}
	var nodes demoNodes
	for i := range demoNodeCount {
		node := &demoNode{name: fmt.Sprint("node-", i+1)}
		offset := 100 * i
		if i == 0 {
			node.grpc, node.admin = picker.pick(grpc), picker.pick(admin)
		} else {
			node.grpc, node.admin = picker.pick(preferred(7070+offset), anyPort), picker.pick(preferred(7090+offset), anyPort)
		}
		node.http = picker.pick(preferred(7080+offset), anyPort)
		node.peer = picker.pick(preferred(7071+offset), anyPort)
		node.gossip = picker.pickGossip(preferred(7946 + offset))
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
		addr := p.pick(preferred, anyPort) // stays open, so the next round gets another port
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
