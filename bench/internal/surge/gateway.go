package surge

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/overten/sluice/bench/internal/wire"
)

// A gateway has the connections of one caller to all nodes.
type gateway struct {
	path    Path
	clients []wire.Client
}

// connect opens conns connections, spread evenly over the addresses. For Auth it rounds that
// number up to a multiple of the number of addresses.
func connect(ctx context.Context, path Path, dialer net.Dialer, addresses []string, conns int) (*gateway, error) {
	g := &gateway{path: path}
	open := g.openGRPC
	if path == Auth {
		open = g.openPools
	}
	if err := open(ctx, dialer, addresses, conns); err != nil {
		g.close()
		return nil, fmt.Errorf("opening %d connections: %w", conns, err)
	}
	return g, nil
}

func (g *gateway) openGRPC(ctx context.Context, dialer net.Dialer, addresses []string, conns int) error {
	for i := range conns {
		client, err := wire.DialGRPC(ctx, dialer, addresses[i%len(addresses)])
		if err != nil {
			return err
		}
		g.clients = append(g.clients, client)
	}
	return nil
}

func (g *gateway) openPools(ctx context.Context, dialer net.Dialer, addresses []string, conns int) error {
	errs := make([]error, len(addresses))
	var filling sync.WaitGroup
	for i, address := range addresses {
		pool := wire.NewPool(dialer, address, (conns+len(addresses)-1)/len(addresses))
		g.clients = append(g.clients, pool)
		filling.Go(func() { errs[i] = pool.Fill(ctx, Auth.call("first-request", 0, time.Now().Add(setupTimeout))) })
	}
	filling.Wait()
	return errors.Join(errs...)
}

// client picks the clients round robin.
func (g *gateway) client(serial int) wire.Client { return g.clients[serial%len(g.clients)] }

func (g *gateway) close() {
	for _, client := range g.clients {
		client.Close()
	}
}
