package fleet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
)

// Systems give higher ports to outgoing connections. So no connection takes the port of a node that restarts.
const (
	firstPort = 20_000
	lastPort  = 30_000
)

// given counts the ports that this process was given or found taken. It begins at random, as other processes look for
// ports too.
var given atomic.Uint32

func init() { given.Store(rand.Uint32N(lastPort - firstPort)) }

// FreeAddresses returns n addresses on 127.0.0.1 where nothing listens. It returns no address again before it has returned
// all others, as the caller may listen there only later.
func FreeAddresses(n int) (free []string, err error) {
	for range lastPort - firstPort {
		if len(free) == n {
			break
		}
		port := firstPort + given.Add(1)%(lastPort-firstPort)
		if address := fmt.Sprintf("127.0.0.1:%d", port); isFree(address) {
			free = append(free, address)
		}
	}
	if len(free) < n {
		return nil, fmt.Errorf("fewer than %d ports from %d to %d are free on 127.0.0.1", n, firstPort, lastPort)
	}
	return free, nil
}

// isFree reports whether an address can be listened on, by TCP and by UDP.
func isFree(address string) bool {
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return false
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		return false
	}
	return udp.Close() == nil
}

// OwnLoopback brings up the loopback interface in a program that [Isolated] has started, where
// every port is free. It needs the program ip, of iproute2. In a network that is already in use it
// changes nothing and returns an error.
func OwnLoopback() error {
	lo, err := net.InterfaceByName("lo")
	if err != nil {
		return err
	}
	if lo.Flags&net.FlagUp != 0 {
		return errors.New("this process has no network namespace of its own")
	}
	return ip("link set lo up")
}

// standardPlace returns the addresses that the files of deploy/gateways expect of the nth node.
func standardPlace(nth int) place {
	host := fmt.Sprintf("127.0.0.%d", nth)
	return place{grpc: host + ":7070", http: host + ":7080", admin: host + ":7090", peer: host + ":7071", gossip: host + ":7946"}
}
